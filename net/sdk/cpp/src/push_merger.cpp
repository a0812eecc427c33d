#include "net/sdk/cpp/src/push_merger.hpp"

#include "net/sdk/cpp/src/client_core.hpp"
#include "net/sdk/cpp/src/delayed_push.hpp"

#include <fmt/format.h>

#include <set>

namespace queen::sdk {

struct push_merger::push_call {
  const std::vector<new_message>& items;
  /// Has the queue's definition, if that names options.
  transaction defined;
  std::string encoded = {}; // the items, separated by commas
  /// Neither is set if the call must be sent again by itself.
  std::optional<std::vector<push_result>> results = {};
  std::optional<error> failure = {};

  void read_results(int status, const json_view* rows) {
    results.emplace();
    for (size_t i = 0; i < items.size() && !failure; ++i) {
      auto row = rows[i];
      auto outcome = row["status"].string();
      if (outcome != "queued" && outcome != "duplicate")
        failure.emplace(status, "push_rejected",
                        fmt::format("item {} was rejected, and other items may "
                                    "have been stored: {}",
                                    i, row["error"].string()));
      auto id = row["transactionId"].string();
      results->push_back(
        {row["message_id"].string(), id, row["offset"].integer().value_or(0),
         outcome == "duplicate", job_name(items[i].partition, id)});
    }
  }
};

std::shared_ptr<push_merger::lane>
push_merger::lane_of(const std::string& queue_name) {
  constexpr size_t in_flight_max = 2;
  std::lock_guard lock{mutex_};
  if (auto entry = lanes_.find(queue_name); entry != lanes_.end())
    if (auto existing = entry->second.lock())
      return existing;
  std::erase_if(lanes_, [](auto& entry) { return entry.second.expired(); });
  auto created = std::make_shared<lane>(in_flight_max);
  lanes_[queue_name] = created;
  return created;
}

void push_merger::send(const std::vector<push_call*>& calls) {
  std::string body = R"({"items":[)";
  size_t count = 0;
  for (auto* call : calls) {
    body.append(count > 0 && !call->items.empty() ? "," : "")
      .append(call->encoded);
    count += call->items.size();
  }
  // A rejection wrote nothing, and may be due to only one of the calls.
  auto needs_split = [&](const http::response& response) {
    return calls.size() > 1 && !response.good() && !response.may_have_applied &&
           (!is_transient(response) || is_queue_full(response));
  };
  http::request request{"POST", "/api/v1/push", body + "]}"};
  for (auto* call : calls)
    if (request.queues.empty())
      request.queues = call->defined.definitions();
  auto response = core_.send(std::move(request), needs_split);
  if (needs_split(response))
    return;
  std::vector<json_view> rows;
  bool is_stored = response.good() && !is_transient(response);
  if (is_stored)
    rows = json_view{response.body}.elements();
  size_t first = 0;
  for (auto* call : calls) {
    if (is_stored && rows.size() == count)
      call->read_results(response.status, rows.data() + first);
    else
      call->failure = error_of(response);
    first += call->items.size();
  }
}

std::vector<push_result>
push_merger::push(const queue& target, const std::vector<new_message>& items) {
  constexpr size_t items_max = 1000;
  constexpr size_t bytes_max = 1U << 20U;
  push_call call{items, {}};
  call.defined.define(target);
  for (auto& item : items)
    call.encoded.append(call.encoded.empty() ? "" : ",")
      .append(push_item(target, item));
  core_.require_outside_handler();
  if (!items.empty())
    core_.create_if_absent(call.defined);
  size_t count = 0, bytes = 0;
  std::set<std::pair<std::string_view, std::string_view>> ids;
  auto fits = [&](const push_call& next) {
    count += next.items.size();
    bytes += next.encoded.size();
    // One request deduplicates its items even on a queue that does not.
    bool repeats_id = false;
    for (auto& item : next.items) {
      std::string_view partition = item.partition;
      if (!item.transaction_id.empty() &&
          !ids
             .emplace(partition.empty() ? "Default" : partition,
                      item.transaction_id)
             .second)
        repeats_id = true;
    }
    return count <= items_max && bytes <= bytes_max && !repeats_id;
  };
  if (!core_.has_token_function())
    lane_of(target.name)
      ->submit(
        call, [] {}, fits,
        [this](const lane::group& calls) {
          send(calls);
          return calls.size();
        });
  if (!call.results && !call.failure)
    send({&call});
  if (call.failure)
    throw error{*call.failure};
  return std::move(call.results).value();
}

} // namespace queen::sdk
