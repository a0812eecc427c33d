#include "actors/query/queries.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/outcomes.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/group_filter.hpp"
#include "actors/partition/message_range.hpp"
#include "config/ensure.hpp"

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

std::optional<outcome_row> find_outcome(const store& from, time_us now,
                                        const uuid& request_id,
                                        bool has_idempotency_key) {
  std::vector<std::string> keys;
  if (has_idempotency_key)
    keys.push_back(key::kept_outcome(request_id));
  auto newest = outcomes::range_of(now);
  for (uint64_t age = 0; age <= outcomes::ranges_kept && age <= newest; ++age)
    keys.push_back(key::outcome(newest - age, request_id));
  for (auto& row_key : keys)
    if (auto row = read_row<outcome_row>(from, row_key))
      return row;
  return std::nullopt;
}

} // namespace

std::optional<reply> find_stored_result(const store& from, time_us now,
                                        const uuid& request_id,
                                        uint64_t fingerprint) {
  auto stored = find_outcome(from, now, request_id, fingerprint != 0);
  if (!stored)
    return std::nullopt;
  auto& row = *stored;
  if (row.fingerprint != fingerprint)
    return error{errc::idempotency_key_reused, ""};
  auto response =
    decode_stored_reply(std::move(row.encoded_reply), from.payload_key);
  if (!response)
    return error{response.reason()};
  if (auto transaction = std::get_if<transaction_reply>(&*response)) {
    ENSURE(transaction->pushes.size() == row.appends.size());
    for (size_t i = 0; i < transaction->pushes.size(); ++i)
      if (auto append = row.appends[i]; append != 0)
        transaction->pushes[i].offset += row.firsts.at(append - 1);
  }
  return std::move(*response);
}

namespace {

result<std::optional<popped_partition>>
batch_of(const store& from, const lease_row& row, const uuid& lease_id,
         partition_id partition, time_us now) {
  auto cursor =
    read_row<cursor_record>(from, key::cursor(row.queue, row.group, partition));
  auto queue = read_row<queue_address>(from, key::queue_by_id(row.queue));
  stored_blocks blocks{from, row.queue, partition};
  auto partition_row = blocks.row();
  if (!cursor || !queue || !partition_row || cursor->lease_id != lease_id ||
      cursor->expires_at <= now)
    return std::optional<popped_partition>{};
  popped_partition out;
  out.queue = queue->name;
  out.partition = partition_row->name;
  out.id = partition;
  // A batch never mixes redelivered and new messages.
  out.seen_below = cursor->batch_end;
  out.attempt = cursor->redeliveries;
  // The row records expiries only for a queue with a delivery limit.
  out.after_expiry =
    cursor->expired > 0 || cursor->batch_start < cursor->suspect_end;
  if (!cursor->worker.empty()) {
    out.timeline =
      read_row<uint64_t>(from, key::meta(versions_from_row)).value_or(0);
    out.cursor_epoch = cursor->epoch;
  }
  auto group = stored_subscription(from, queue->tenant, queue->name, row.group);
  auto filter =
    group ? group_filter{*group, from.payload_key} : group_filter{row.group};
  filter_scope scope{out.queue, out.partition, cursor->filter_floor};
  std::optional<error> failure;
  for_each_message(
    blocks, cursor->batch_start, cursor->batch_end, [&](block_message stored) {
      auto message = stored.view();
      auto accepted = filter.accepts(*stored.block, message, scope);
      if (!accepted)
        failure = accepted.reason();
      else if (*accepted)
        out.messages.push_back(std::move(message));
      return !failure;
    });
  if (failure)
    return *failure;
  const bool has_first =
    !out.messages.empty() && out.messages.front().offset == cursor->batch_start;
  out.retries = has_first ? cursor->retries : 0;
  return std::optional{std::move(out)};
}

} // namespace

std::optional<reply> find_stored_pop(const store& from, time_us now,
                                     const pop& command) {
  pop_reply out;
  out.lease_id = command.request_id; // one pop has one lease, under its own id
  out.group = command.group;
  const auto rows = scan_prefix(from, key::leases_of(command.request_id));
  for (; rows->valid(); rows->next()) {
    uuid lease_id;
    partition_id partition = 0;
    auto row = stored_row<lease_row>(rows->value());
    if (row.tenant != command.tenant ||
        !key::parse_lease(rows->key(), lease_id, partition))
      continue;
    auto batch = batch_of(from, row, lease_id, partition, now);
    if (!batch)
      return batch.reason();
    if (*batch)
      out.partitions.push_back(std::move(**batch));
  }
  if (out.partitions.empty())
    return std::nullopt;
  return out;
}

} // namespace queen::actors::queries
