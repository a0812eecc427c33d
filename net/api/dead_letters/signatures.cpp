// GET /api/v1/analytics/dlq-signatures: dead letters grouped by error
// signature.

#include "actors/query/dead_letters.hpp"
#include "actors/query/signature.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

namespace queen::net {

namespace {

namespace queries = actors::queries;

constexpr size_t signatures_max = 8;
constexpr size_t date_bytes = 10; // 2026-07-30

struct failure_stats {
  uint64_t count = 0;
  domain::time_us oldest = INT64_MAX, newest = 0;
  std::map<std::string, uint64_t> by_day;

  void add(domain::time_us failed_at) {
    ++count;
    oldest = std::min(oldest, failed_at);
    newest = std::max(newest, failed_at);
    ++by_day[domain::to_iso(failed_at).substr(0, date_bytes)];
  }
  void write_times(json_writer& out) const {
    out.time("oldest", count ? oldest : 0).time("newest", newest);
  }
  void write_days(json_writer& out) const {
    out.key("byDay").begin_array();
    for (auto& [day, total] : by_day)
      out.begin_object().text("day", day).number("n", total).end_object();
    out.end_array();
  }
};

struct signature_key {
  std::string text, queue, group;
  auto operator<=>(const signature_key&) const = default;
};

http_response write_signatures(const std::string& queue,
                               const queries::dead_letter_page& page) {
  failure_stats overall;
  std::map<signature_key, failure_stats> by_signature;
  std::set<std::string> groups;
  std::set<uint64_t> retries;
  uint64_t bytes = 0;
  for (auto& letter : page.letters) {
    auto& row = letter.row;
    overall.add(row.failed_at);
    by_signature[{actors::signature_of(row.error), letter.queue, row.group}]
      .add(row.failed_at);
    groups.insert(row.group);
    retries.insert(row.retries);
    bytes += row.payload.size();
  }
  std::vector<std::pair<signature_key, failure_stats>> top{by_signature.begin(),
                                                           by_signature.end()};
  std::stable_sort(top.begin(), top.end(), [](auto& a, auto& b) {
    return a.second.count > b.second.count;
  });
  top.resize(std::min(top.size(), signatures_max));
  json_writer out{4096};
  out.begin_object()
    .text("queue", queue)
    .number("rowsNow", page.total)
    .number("sample", overall.count)
    .key("groups")
    .begin_array();
  for (auto& group : groups)
    out.text(group);
  out.end_array().key("retryCounts").begin_array();
  for (auto count : retries)
    out.number(count);
  out.end_array();
  overall.write_times(out);
  out.number("avgBytes", bytes / std::max<uint64_t>(overall.count, 1));
  overall.write_days(out);
  out.key("signatures").begin_array();
  for (auto& [kind, stats] : top) {
    auto share =
      static_cast<double>(stats.count) / static_cast<double>(overall.count);
    out.begin_object()
      .text("text", kind.text)
      .number("n", stats.count)
      .raw("share", fmt::format("{:.2f}", share))
      .text("queue", kind.queue)
      .text("group", kind.group);
    stats.write_times(out);
    stats.write_days(out);
    out.end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

parsed<local_query> list_signatures(const request_context& request) {
  query_reader in{request.query};
  auto queue = in.text("queue");
  queries::dead_letter_filter filter;
  filter.limit = read_page_limit(request, in).value_or(200);
  if (!queue)
    in.fail("queue is required");
  TRY(in.status());
  if (*queue != "*")
    filter.queue = queue;
  filter.scope = scope_of(request);
  TRY(require_filter(filter.scope, filter.queue, filter.group));
  return [tenant = request.tenant, filter,
          name = *queue](const persistence::store& store, domain::time_us) {
    return write_signatures(
      name, queries::list_dead_letter_page(store, tenant, filter));
  };
}

constexpr std::string_view signatures_schemas = R"(
DayCount = {day: text, n: int}
)";

constexpr route signatures_routes[] = {
  {"GET",
   "/api/v1/analytics/dlq-signatures",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_signatures>,
   {.id = "listSignatures",
    .summary = "Lists the most frequent errors of dead letters",
    .query =
      R"({queue: text "* for all", limit?: int "default 200, at most 1000"})",
    .responses = R"(200: {
     queue: text
     rowsNow: int
     sample: int
     groups: [text] "the consumer groups in the sample"
     retryCounts: [int]
     oldest: time | null
     newest: time | null
     avgBytes: int
     byDay: [DayCount]
     signatures: [{
       text: text "the error with ids, dates and integers replaced"
       n: int
       share: number
       queue: text
       group: text
       oldest: time
       newest: time
       byDay: [DayCount]}]})"}},
};

} // namespace

resource signatures_resource() {
  return {signatures_routes, signatures_schemas};
}

} // namespace queen::net
