#include "actors/dead_letter/replay_transaction.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/dead_letter/inbox_conflict.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/group_filter.hpp"

namespace queen::actors::queries {

using namespace domain;

namespace {

/// The first offset whose message is retained and was pushed after `time`.
offset_t first_pushed_after(const stored_blocks& blocks, time_us time) {
  const auto row = blocks.row().value_or(partition_row{});
  return first_offset_where(
    row.rows_from, row.next,
    [&](offset_t offset) { return blocks.holding(offset); },
    [&](auto& block) { return block.created_at() > time; });
}

offset_t first_pushed_after(const persistence::store& store,
                            const replay_target& target, time_us time) {
  auto queue =
    read_row<queue_record>(store, key::queue(target.tenant, target.queue));
  auto partition =
    queue ? read_row<uint64_t>(
              store, key::partition_by_name(queue->id, target.partition))
          : std::nullopt;
  return partition ? first_pushed_after({store, queue->id, *partition}, time)
                   : 0;
}

/// A dead letter written before format level 7 lacks the trace id and push
/// time. Read them from the original message if it is still retained.
void complete_from_message(const persistence::store& store,
                           found_dead_letter& letter) {
  auto& row = letter.row;
  if (row.pushed_at != 0 || !row.offset)
    return;
  auto block =
    stored_blocks{store, letter.ref.queue, row.partition}.holding(*row.offset);
  if (!block)
    return;
  auto message = append_block::view(
    block, static_cast<uint32_t>(*row.offset - block->first()));
  row.trace_id = message.trace_id;
  row.pushed_at = message.created_at;
}

/// The original's push time, or else the first time recorded after it.
time_us pushed_by(const replay_origin& origin, const dead_letter_row& row) {
  if (origin.pushed_at != 0)
    return origin.pushed_at;
  return row.pushed_at != 0 ? row.pushed_at : row.failed_at;
}

/// The message of a timer has not been in a partition.
bool returns_to_its_partition(const found_dead_letter& letter,
                              const replay_target& target) {
  return letter.row.offset && target.queue == letter.queue &&
         target.partition == letter.row.partition_name;
}

result<replay_origin> origin_of_letter(const persistence::store& store,
                                       const found_dead_letter& letter,
                                       const replay_target& target) {
  auto& row = letter.row;
  replay_origin origin;
  if (row.replay_of.empty()) {
    origin.message_id = row.message_id;
    origin.transaction_id = row.transaction_id.empty()
                              ? to_string(row.message_id)
                              : row.transaction_id;
    // No group can have received a timer's message before the timer failed.
    origin.pushed_at = row.group == timer_group ? row.failed_at : row.pushed_at;
    origin.newer_from = row.offset.value_or(0) + 1;
  } else {
    origin = TRY(decode_replay_origin(row.replay_of));
  }
  origin.group = row.group;
  origin.inbox_conflict = is_inbox_conflict(row.error);
  // No group has received the message of a timer that failed.
  origin.own_group_only = target.own_group_only && row.group != timer_group;
  if (!returns_to_its_partition(letter, target))
    origin.newer_from =
      first_pushed_after(store, target, pushed_by(origin, row));
  return origin;
}

/// Without the original's push time, a message that the target received before
/// the failure may be older or newer, so the copy could replace a newer value.
result<void> check_age(const persistence::store& store,
                       const found_dead_letter& letter,
                       const replay_target& target,
                       const replay_origin& origin) {
  if (origin.pushed_at != 0 || returns_to_its_partition(letter, target) ||
      origin.newer_from == first_pushed_after(store, target, 0))
    return {};
  const auto queue =
    read_row<queue_record>(store, key::queue(target.tenant, target.queue));
  if (!queue)
    return {};
  for (const auto& [group, subscription] : readers_of(store, *queue))
    if (subscription && subscription->conflation &&
        (!origin.own_group_only || group == origin.group))
      return error{
        errc::bad_request,
        "the dead letter was not replayed: its push time was not "
        "recorded, so consumer group \"" +
          group +
          "\", which uses conflation, could receive it after a newer "
          "message; push its data again if it is still current, "
          "and delete it"};
  return {};
}

std::string copy_id(const found_dead_letter& letter) {
  return "dlq:" + to_string(letter.ref.id);
}

/// Whether a cancellation covers the message, or the one that it is a copy of.
bool is_cancelled_job(const persistence::store& store, queue_id queue,
                      const dead_letter_row& letter) {
  const auto row = stored_blocks{store, queue, letter.partition}.row();
  if (!letter.offset || !row || row->cancelled_end == 0)
    return false;
  if (letter.replay_of.empty())
    return *letter.offset < row->cancelled_end;
  const auto origin = decode_replay_origin(letter.replay_of);
  if (!origin)
    throw persistence::read_failure{origin.reason()};
  return origin->newer_from <= row->cancelled_end;
}

/// Whether `readers_of` has the group, without listing the others.
bool is_reader(const persistence::store& store,
               const std::optional<queue_record>& queue,
               const std::string& group) {
  return queue &&
         (subscription_of(store, *queue, group) ||
          scan_prefix(store, key::cursors_of(queue->id, group))->valid());
}

} // namespace

std::optional<offset_t> offset_of_message(const persistence::store& store,
                                          const found_dead_letter& letter) {
  constexpr offset_t searched_messages_max = 10'000;
  constexpr uint64_t searched_bytes_max = 16 << 20;
  const auto& row = letter.row;
  if (row.offset || row.group == timer_group)
    return row.offset;
  const stored_blocks blocks{store, letter.ref.queue, row.partition};
  const auto end = first_pushed_after(blocks, row.failed_at);
  std::optional<offset_t> found;
  uint64_t bytes = 0;
  if (end > 0)
    blocks.backward(end - 1, [&](const block_ptr& block) {
      for (uint32_t i = 0; i < block->count() && !found; ++i)
        if (append_block::view(block, i).message_id == row.message_id)
          found = block->first() + i;
      bytes += block->bytes();
      return !found && bytes < searched_bytes_max &&
             end - block->first() < searched_messages_max;
    });
  return found;
}

result<void> check_receiver(const persistence::store& store,
                            const found_dead_letter& letter,
                            const replay_target& target) {
  const auto& group = letter.row.group;
  const bool is_same_queue = target.queue == letter.queue;
  const bool is_for_one_group =
    target.own_group_only ||
    (is_same_queue && is_cancelled_job(store, letter.ref.queue, letter.row));
  if (!is_for_one_group || group == timer_group)
    return {};
  const auto queue_named = [&](const std::string& name) {
    return read_row<queue_record>(store, key::queue(target.tenant, name));
  };
  const auto queue = queue_named(target.queue);
  if (is_reader(store, queue, group))
    return {};
  // The default group cannot subscribe, and always starts at the oldest
  // message.
  if (!is_same_queue && group == queue_mode_group &&
      is_reader(store, queue_named(letter.queue), group) &&
      (!queue || readers_of(store, *queue).empty()))
    return {};
  return error{errc::bad_request,
               "consumer group \"" + group + "\" does not read queue \"" +
                 target.queue + "\", so its dead letter was not replayed; " +
                 (target.own_group_only
                    ? "start that group on the queue first, or replay with "
                      "deliverTo \"all\""
                    : "a cancelled job is replayed only to that group")};
}

std::string partition_of_copy(const persistence::store& store,
                              const found_dead_letter& letter,
                              const replay_target& target) {
  auto queue =
    read_row<queue_record>(store, key::queue(target.tenant, target.queue));
  return queue && queue->options.unordered &&
             !returns_to_its_partition(letter, target)
           ? job_partition(target.partition, copy_id(letter))
           : target.partition;
}

error replay_failure(const transaction_reply& aborted) {
  return {aborted.reason == abort_reason::queue_full ? errc::queue_full
                                                     : errc::bad_request,
          aborted.error};
}

result<transaction> replay_transaction(const persistence::store& store,
                                       found_dead_letter letter,
                                       const replay_target& target,
                                       const uuid& request_id) {
  TRY(check_receiver(store, letter, target));
  complete_from_message(store, letter);
  push_item item;
  item.queue = target.queue;
  item.partition = target.partition;
  item.exact_partition = returns_to_its_partition(letter, target);
  item.transaction_id = copy_id(letter);
  item.message_id = request_id;
  item.trace_id = letter.row.trace_id;
  item.payload = slice::own(std::move(letter.row.payload));
  item.headers = std::move(letter.row.headers);
  const auto origin = TRY(origin_of_letter(store, letter, target));
  TRY(check_age(store, letter, target, origin));
  item.replay_of = encode(origin);
  transaction out;
  out.kind = request_kind::push;
  out.tenant = target.tenant;
  out.request_id = request_id;
  out.key_id = letter.ref.id;
  out.fingerprint = replay_fingerprint;
  out.pushes.push_back(std::move(item));
  out.removed.push_back(letter.ref);
  return out;
}

std::shared_ptr<const transaction>
without_cancelled_groups(const persistence::store& store,
                         const transaction& replay,
                         const queue_record& source) {
  const auto& ref = replay.removed.front();
  const auto& copy = replay.pushes.front();
  if (!source.options.unordered || copy.queue != source.name)
    return nullptr;
  auto row =
    read_row<dead_letter_row>(store, key::dead_letter(ref.queue, ref.id));
  if (!row || !is_cancelled_job(store, ref.queue, *row))
    return nullptr;
  const auto origin =
    origin_of_letter(store, {ref, source.name, std::move(*row)},
                     {replay.tenant, copy.queue, copy.partition, true});
  if (!origin)
    throw persistence::read_failure{origin.reason()};
  auto out = std::make_shared<transaction>(replay);
  out->pushes.front().replay_of = encode(*origin);
  return out;
}

} // namespace queen::actors::queries
