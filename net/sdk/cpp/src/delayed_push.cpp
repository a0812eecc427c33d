#include "net/sdk/cpp/src/delayed_push.hpp"

#include "net/sdk/cpp/client.hpp"

namespace queen::sdk {

std::string job_name(const std::string& partition,
                     const std::string& transaction_id) {
  return (partition.empty() ? "Default" : partition) + "/" + transaction_id;
}

timer delayed_timer(new_message item) {
  if (item.delay < milliseconds{0})
    throw std::invalid_argument("delay must not be negative");
  if (!item.trace_id.empty())
    throw std::invalid_argument(
      "a delayed push takes no trace id; put it in a header");
  // Otherwise "a" with "b/c" would replace the timer of "a/b" with "c".
  if (item.transaction_id.contains('/'))
    throw std::invalid_argument(
      R"(the transaction id of a delayed push must not contain "/")");
  if (item.transaction_id.empty())
    item.transaction_id = http::new_idempotency_key();
  auto name = job_name(item.partition, item.transaction_id);
  return {.key = std::move(name),
          .data = std::move(item.data),
          .delay = item.delay,
          .partition = std::move(item.partition),
          .headers = std::move(item.headers),
          .transaction_id = std::move(item.transaction_id)};
}

bool delayed_batch::has_room_for(const timer& entry) const {
  constexpr size_t timers_max = 256, bytes_max = 1U << 20U;
  return keys_.size() < timers_max && operations_.size() < bytes_max &&
         !keys_.contains(entry.key);
}

void delayed_batch::add(const queue& target, const timer& entry) {
  operations_ +=
    (empty() ? "" : ",") + timer_operation("ensure", target, entry);
  keys_.insert(entry.key);
}

http::request delayed_batch::request() const {
  return operations_request("/api/v1/timers", operations_);
}

std::vector<push_result>
delayed_batch::results(const http::response& response) const {
  std::vector<push_result> stored;
  for (auto row : body_of(response)["results"].elements())
    stored.push_back({.message_id = row["messageId"].string(),
                      .transaction_id = row["txn"].string(),
                      .duplicate = row["status"].string() == "kept",
                      .job_name = row["timerKey"].string()});
  if (stored.size() != keys_.size())
    throw error_of(response);
  return stored;
}

} // namespace queen::sdk
