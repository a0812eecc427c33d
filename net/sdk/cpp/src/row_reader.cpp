#include "net/sdk/cpp/src/row_reader.hpp"

#include <fmt/format.h>

namespace queen::sdk {

struct read_call {
  size_t slot;
  std::vector<row_id> rows;
  read_budget& budget;
  retry_condition should_retry;
  row_cache result = {};
};

namespace {

stored_row read_stored_row(json_view found) {
  return {std::string{found["value"].text()},
          found["version"].integer().value()};
}

/// A call that gets no result reads its row by itself, and so meets only the
/// error that its own key causes.
void send_reads(const batch_link& link, const std::vector<read_call*>& calls) {
  std::map<std::string, std::set<std::string>> quoted_keys; // by namespace
  for (auto* call : calls)
    for (auto& [ns, key] : call->rows)
      quoted_keys[ns].insert(json_string(key));
  std::vector<std::string> operations;
  for (auto& [ns, keys] : quoted_keys)
    operations.push_back(
      object_builder{}
        .text("op", "getMany")
        .text("ns", ns)
        .json("keys", fmt::format("[{}]", fmt::join(keys, ",")))
        .finish());
  auto response = link.send_merged(
    operations_request("/api/v1/kv",
                       fmt::format("{}", fmt::join(operations, ","))),
    calls);
  if (is_transient(response))
    for (auto* call : calls)
      call->budget.met_outage = true;
  if (!response.good() || is_transient(response))
    return;
  auto results = json_view{response.body}["results"].elements();
  if (results.size() != quoted_keys.size())
    return;
  row_cache rows;
  auto result = results.begin();
  for (auto& [ns, keys] : quoted_keys) {
    for (auto found : (*result)["rows"].elements())
      rows[{ns, found["key"].string()}] = read_stored_row(found);
    for (auto missing : (*result++)["missing"].elements())
      rows[{ns, missing.string()}] = {};
  }
  for (auto* call : calls)
    for (auto& id : call->rows)
      if (auto row = rows.find(id); row != rows.end())
        call->result.insert(*row);
}

void submit_read(const batch_link& link, read_call& call) {
  constexpr size_t keys_max = 256;
  auto& pacer = link.worker.pacer;
  size_t keys = 0;
  pacer.enter(link.slot, slot_pacer::phase::reading);
  link.worker.reads.submit(
    call, [&] { pacer.await_slots(false); },
    [&](const read_call& next) {
      keys += next.rows.size();
      return keys <= keys_max;
    },
    [&](const std::vector<read_call*>& calls) {
      send_reads(link, calls);
      return calls.size();
    });
  pacer.record_wake_up(link.slot);
}

} // namespace

std::variant<row_cache, http::response>
load_rows(const batch_link& link, const row_id& row,
          const std::vector<row_id>& predicted, read_budget& budget) {
  read_call call{link.slot, predicted, budget, [&](const http::response&) {
                   budget.met_outage = true;
                   return !link.lease_lost && steady::now() < budget.deadline;
                 }};
  call.rows.push_back(row);
  if (!link.worker.core.has_token_function())
    submit_read(link, call);
  else if (!predicted.empty())
    send_reads(link, {&call});
  if (call.result.contains(row))
    return std::move(call.result);
  auto response = link.send(
    operations_request("/api/v1/kv",
                       kv_operation("get", row.first, row.second).finish()),
    call.should_retry);
  if (!response.good() || is_transient(response))
    return response;
  auto result = only_result(response);
  return row_cache{
    {row, result["found"].is_true() ? read_stored_row(result) : stored_row{}}};
}

} // namespace queen::sdk
