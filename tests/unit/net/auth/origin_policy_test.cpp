#include "net/auth/origin_policy.hpp"

#include <catch2/catch.hpp>

namespace origin_policy_test {

using namespace queen::net;

namespace {

http_request
request_with(std::vector<std::pair<std::string, std::string>> headers) {
  http_request out;
  out.headers = std::move(headers);
  out.headers.emplace_back("host", "127.0.0.1:6632");
  return out;
}

} // namespace

TEST_CASE("pages of other sites may not call a node that does not list them") {
  origin_policy default_policy,
    with_list{"https://a.example/,http://b.example:3000"};
  for (auto page : {"https://evil.example", "http://127.0.0.1:8080", "null",
                    "https://a.example.evil.example"}) {
    INFO(page);
    CHECK(default_policy.rejection(request_with({{"origin", page}}))
            .find("QUEEN_CORS_ORIGINS") != std::string::npos);
    CHECK(with_list.rejection(request_with({{"origin", page}})) != "");
  }
  CHECK(default_policy.rejection(
          request_with({{"sec-fetch-site", "cross-site"}})) != "");
  CHECK(with_list.rejection(request_with({{"origin", "https://A.example"}})) ==
        "");
  CHECK(with_list.allowed_origin(request_with(
          {{"origin", "http://b.example:3000"}})) == "http://b.example:3000");
}

TEST_CASE("listed origins may have spaces around them and default ports") {
  const origin_policy policy{"https://a.example:443, http://b.example:80/ ,"
                             "https://c.example:80"};
  for (auto page : {"https://a.example", "http://b.example"})
    CHECK(policy.allowed_origin(request_with({{"origin", page}})) == page);
  for (auto page : {"http://a.example", "https://c.example"})
    CHECK(policy.allowed_origin(request_with({{"origin", page}})) == "");
}

TEST_CASE("the node's own pages and non-browser clients are allowed") {
  origin_policy default_policy;
  CHECK(default_policy.rejection(request_with({})) == "");
  CHECK(default_policy.rejection(
          request_with({{"origin", "http://127.0.0.1:6632"},
                        {"sec-fetch-site", "same-origin"}})) == "");
  CHECK(default_policy.rejection(request_with({{"sec-fetch-site", "none"}})) ==
        "");
  CHECK(default_policy.allowed_origin(
          request_with({{"origin", "http://127.0.0.1:6632"}})) == "");
}

} // namespace origin_policy_test
