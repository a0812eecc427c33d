// Rules that apply to every request: names, hosts, browsers and memory.

#include "config/json/json_writer.hpp"
#include "config/loopback.hpp"
#include "net/api/analytics/gather_history.hpp"
#include "net/api/names.hpp"
#include "net/api/routes.hpp"
#include "net/auth/origin_policy.hpp"
#include "net/gateway/reply_budget.hpp"
#include "net/http/encodings.hpp"

#include <catch2/catch.hpp>

namespace request_rules_test {

namespace {

using namespace queen;
using namespace queen::net;

using header_list = std::vector<std::pair<std::string, std::string>>;

bool allowed(const origin_policy& rules, header_list headers,
             std::string target = "/api/v1/pop") {
  http_request request;
  request.method = "GET";
  request.target = std::move(target);
  request.headers = std::move(headers);
  request.headers.emplace_back("host", "127.0.0.1:6632");
  return rules.rejection(request).empty();
}

} // namespace

TEST_CASE("only localhost and loopback addresses are loopback") {
  for (const auto* host : {"localhost", "127.0.0.1", "127.9.9.9", "::1",
                           "[::1]", "::ffff:127.0.0.1"})
    CHECK(config::is_loopback_host(host));
  for (const auto* host :
       {"", "127.example.org", "127.0.0.1.example.org", "127.",
        "localhost.example.org", "0.0.0.0", "::", "::ffff:192.0.2.1"})
    CHECK_FALSE(config::is_loopback_host(host));
}

TEST_CASE("every route checks the names in its path, except to delete them") {
  const limits bounds;
  size_t checked = 0;
  for (const auto& route : routes()) {
    std::vector<std::string> good;
    std::vector<size_t> names;
    for (auto segment : path_segments(route.pattern)) {
      if (segment == ":queue" || segment == ":group" || segment == ":partition")
        names.push_back(good.size());
      if (segment.starts_with(':') || segment.starts_with('*'))
        good.emplace_back("caf\u00e9");
    }
    INFO(route.method << " " << route.pattern);
    CHECK(check_path_names(route.method, route.pattern, good, bounds).empty());
    for (auto index : names)
      for (const auto& bad : {std::string{"caf\xE9"},
                              std::string(bounds.name_bytes_max + 1, 'x')}) {
        auto path = good;
        path[index] = bad;
        CHECK(
          check_path_names(route.method, route.pattern, path, bounds).empty() ==
          (route.method == "DELETE"));
        ++checked;
      }
  }
  CHECK(checked > 20);
}

TEST_CASE("a stored name that is not UTF-8 is written as valid text") {
  CHECK(json_writer{}.text("\u00e9\xE9\"\xF0\x9F").take() ==
        "\"\u00e9\uFFFD\\\"\uFFFD\uFFFD\"");
  CHECK(printable_name("caf\u00e9") == "caf\u00e9");
  CHECK(printable_name("caf\xE9") == "caf\uFFFD"
                                     "E9");
  CHECK(printable_name("caf\xE9") != printable_name("caf\xE8"));
}

TEST_CASE("a browser's same-origin request passes whatever a proxy rewrote") {
  CHECK(
    allowed(origin_policy{{}, true}, {{"sec-fetch-site", "same-origin"},
                                      {"origin", "https://queen.example"}}));
}

TEST_CASE("a link from another site opens the console but not the API") {
  const header_list link{{"sec-fetch-site", "cross-site"},
                         {"sec-fetch-mode", "navigate"},
                         {"sec-fetch-dest", "document"}};
  const header_list plain_link{{"referer", "http://other.example/page"}};
  for (const auto& headers : {link, plain_link}) {
    CHECK(allowed(origin_policy{}, headers, "/?x=1"));
    CHECK_FALSE(allowed(origin_policy{}, headers));
  }
  CHECK_FALSE(allowed(origin_policy{},
                      {{"sec-fetch-site", "cross-site"},
                       {"sec-fetch-mode", "navigate"},
                       {"sec-fetch-dest", "iframe"}},
                      "/"));
}

TEST_CASE("requests that a browser made for a foreign page are rejected") {
  const origin_policy rules{"https://app.example"};
  CHECK_FALSE(allowed(rules, {{"sec-fetch-site", "same-site"}}));
  CHECK_FALSE(allowed(rules, {{"sec-fetch-dest", "script"}}));
  CHECK_FALSE(allowed(rules, {{"accept", "image/avif,*/*;q=0.8"}}));
  CHECK(allowed(rules, {{"referer", "http://127.0.0.1:6632/#/queues"}}));
  CHECK(allowed(rules, {{"origin", "https://app.example"},
                        {"sec-fetch-site", "cross-site"}}));
  CHECK(allowed(rules, {{"sec-fetch-mode", "cors"}})); // fetch() of Node.js
}

TEST_CASE("an open local node trusts no page under a DNS name") {
  auto page_at = [](const std::string& host, const char* header) {
    return header_list{{"host", host}, {header, "http://" + host}};
  };
  const origin_policy local{{}, true};
  for (const auto* header : {"origin", "referer"}) {
    CHECK_FALSE(allowed(local, page_at("rebound.example:6632", header)));
    CHECK(allowed(origin_policy{}, page_at("queen.example:6632", header)));
    CHECK(allowed(local, page_at("localhost:6632", header)));
    CHECK(allowed(local, page_at("[::1]:6632", header)));
  }
}

TEST_CASE("decompression stops as soon as its memory is refused") {
  const auto body =
    std::make_shared<const std::string>(to_gzip(std::string(8 << 20, 'x')));
  size_t reached = 0;
  CHECK_FALSE(decompress_body("gzip", body, 64 << 20, [&](size_t bytes) {
    reached = bytes;
    return bytes <= 1 << 20;
  }));
  CHECK(reached > 1 << 20);
  CHECK(reached < 2 << 20);
}

TEST_CASE("a reply waits for memory unless its effect cannot be undone") {
  using policy = memory_policy;
  constexpr uint64_t large = 600 << 10;
  reply_budget budget{std::make_shared<memory_budget>(1 << 20)};
  auto first = budget.reserve(reply_budget::ticket(1, policy::repeat), large);
  REQUIRE(first);
  CHECK_FALSE(budget.reserve(reply_budget::ticket(2, policy::repeat), large));
  CHECK_FALSE(budget.reserve(reply_budget::ticket(3, policy::hold), large));
  CHECK(budget.reserve(reply_budget::ticket(4, policy::hold), 1000));
  CHECK(budget.reserve(reply_budget::ticket(5, policy::send), large));
  budget.set_aside(2, std::move(*first));
  CHECK(budget.reserve(reply_budget::ticket(2, policy::repeat), large));
}

TEST_CASE(
  "the last hour has minute buckets, and the running one its real length") {
  const auto now =
    domain::time_us{1'767'268'815} * 1'000'000; // 2026-01-01 12:00:15
  const query_parameters query{"from=2026-01-01T11:00:14Z"};
  query_reader in{query};
  const auto window = read_window(in, now);
  CHECK(window.bucket_minutes == 1);
  CHECK(window.elapsed_minutes(window.buckets().front()) == 1);
  CHECK(window.elapsed_minutes(window.buckets().back()) == 0.25);
}

} // namespace request_rules_test
