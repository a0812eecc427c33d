#include "net/gateway/reply_size.hpp"
#include "actors/domain/operations.hpp"

#include <algorithm>

namespace queen::net {

namespace {

// Ids, times and field names around one message or row.
constexpr uint64_t row_overhead_bytes = 256;

uint64_t messages_bytes(const std::vector<domain::message_view>& messages) {
  uint64_t bytes = 0;
  for (const auto& message : messages)
    bytes += row_overhead_bytes + message.payload.size() +
             message.headers.size() + message.transaction_id.size();
  return bytes;
}

uint64_t batch_bytes(const domain::pop_reply& batch) {
  uint64_t bytes = 0;
  for (const auto& partition : batch.partitions)
    bytes += messages_bytes(partition.messages) +
             partition.messages.size() *
               (partition.queue.size() + partition.partition.size() +
                batch.group.size());
  for (const auto& state : batch.state)
    bytes += row_overhead_bytes + state.value.size();
  for (const auto& marker : batch.markers)
    bytes += row_overhead_bytes + marker.key.size();
  return bytes;
}

uint64_t kv_results_bytes(const domain::transaction_reply& reply) {
  uint64_t bytes = 0;
  for (const auto& op : reply.kv) {
    bytes += op.value.size();
    for (const auto& row : op.rows)
      bytes += row_overhead_bytes + row.value.size();
  }
  return bytes;
}

bool only_reads_keys(const domain::transaction& transaction) {
  auto reads = [](const domain::kv_op& op) {
    return !op.lock && (op.kind == domain::kv_op_kind::get ||
                        op.kind == domain::kv_op_kind::get_many ||
                        op.kind == domain::kv_op_kind::get_prefix);
  };
  return !transaction.kv.empty() && transaction.acks.empty() &&
         transaction.pushes.empty() && transaction.timers.empty() &&
         std::all_of(transaction.kv.begin(), transaction.kv.end(), reads);
}

} // namespace

memory_policy memory_policy_of(const domain::command& command) {
  if (auto transaction = std::get_if<domain::transaction>(&command))
    return only_reads_keys(*transaction) ? memory_policy::repeat
                                         : memory_policy::send;
  if (auto pop = domain::pop_of(command))
    return pop->auto_ack ? memory_policy::send : memory_policy::hold;
  const bool reads = std::visit(
    []<class Command>(const Command&) {
      return domain::repeatable_read_command<Command>;
    },
    command);
  return reads ? memory_policy::repeat : memory_policy::send;
}

uint64_t response_bytes(const domain::reply& reply) {
  uint64_t bytes = 0;
  if (auto batch = domain::pop_reply_of(reply))
    bytes += batch_bytes(*batch);
  if (auto steps = std::get_if<domain::steps_reply>(&reply)) {
    for (const auto& result : steps->results)
      if (auto step = std::get_if<domain::transaction_reply>(&result))
        bytes += row_overhead_bytes + kv_results_bytes(*step) +
                 step->lost.value.size();
  } else if (auto fetch = std::get_if<domain::fetch_reply>(&reply)) {
    for (const auto& entry : fetch->entries)
      bytes += messages_bytes(entry.records);
  } else if (auto transaction =
               std::get_if<domain::transaction_reply>(&reply)) {
    bytes = kv_results_bytes(*transaction);
  } else if (auto watch = std::get_if<domain::watch_reply>(&reply)) {
    for (const auto& row : watch->rows)
      bytes += row_overhead_bytes + row.value.size();
  } else if (auto timers = std::get_if<domain::list_timers_reply>(&reply)) {
    for (const auto& row : timers->rows)
      bytes += row_overhead_bytes + row.payload.size();
  } else if (auto peek = std::get_if<domain::peek_timer_reply>(&reply)) {
    bytes = peek->timer ? peek->timer->payload.size() : 0;
  }
  return bytes;
}

} // namespace queen::net
