#include "net/sdk/cpp/src/row_reader.hpp"

#include <fmt/format.h>

namespace queen::sdk {

struct read_call {
  size_t slot;
  const row_id& row;
  read_budget& budget;
  retry_condition should_retry;
  std::optional<stored_row> result = {};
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
    quoted_keys[call->row.first].insert(json_string(call->row.second));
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
    if (auto row = rows.find(call->row); row != rows.end())
      call->result = row->second;
}

void submit_read(const batch_link& link, read_call& call) {
  constexpr size_t keys_max = 256;
  auto& pacer = link.worker.pacer;
  size_t keys = 0;
  pacer.enter(link.slot, slot_pacer::phase::reading);
  link.worker.reads.submit(
    call, [&] { pacer.await_slots(false); },
    [&](const read_call&) { return ++keys <= keys_max; },
    [&](const std::vector<read_call*>& calls) {
      send_reads(link, calls);
      return calls.size();
    });
  pacer.record_wake_up(link.slot);
}

} // namespace

std::variant<stored_row, http::response>
load_row(const batch_link& link, const row_id& row, read_budget& budget) {
  read_call call{link.slot, row, budget, [&](const http::response&) {
                   budget.met_outage = true;
                   return !link.lease_lost && steady::now() < budget.deadline;
                 }};
  if (!link.worker.core.has_token_function())
    submit_read(link, call);
  if (call.result)
    return std::move(*call.result);
  auto response = link.send(
    operations_request("/api/v1/kv",
                       kv_operation("get", row.first, row.second).finish()),
    call.should_retry);
  if (!response.good() || is_transient(response))
    return response;
  auto result = only_result(response);
  return result["found"].is_true() ? read_stored_row(result) : stored_row{};
}

} // namespace queen::sdk
