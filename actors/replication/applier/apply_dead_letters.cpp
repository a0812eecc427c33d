// Applies the filing and deletion of dead letters.

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/feature_levels.hpp"

namespace queen::actors {

using namespace domain;

namespace {

/// The block that holds the message; null if retention has erased it. One entry
/// may file thousands of messages of a block, which is read only once.
result<block_ptr> block_of_message(apply_context& context,
                                   const file_dead_letter& effect) {
  const auto holds_message = [&](const block_ptr& block) {
    return block && effect.offset >= block->first() &&
           effect.offset < block->end();
  };
  if (context.block_partition == effect.partition &&
      holds_message(context.block))
    return context.block;
  const auto prefix = key::appends_of(effect.queue, effect.partition);
  const auto rows =
    context.batch.rows.store().scan(prefix, key::prefix_end(prefix));
  rows->seek_for_prev(
    key::append(effect.queue, effect.partition, effect.offset));
  if (!rows->valid())
    return block_ptr{};
  queue_id queue = 0;
  partition_id partition = 0;
  offset_t first = 0;
  if (!key::parse_append(rows->key(), queue, partition, first))
    return error{errc::damaged, "invalid key of an append row"};
  context.block = TRY(append_block::parse(
    std::make_shared<const std::string>(rows->value()), first));
  context.block_partition = effect.partition;
  return holds_message(context.block) ? context.block : nullptr;
}

bool lists_ages(const apply_batch& batch) {
  return batch.level >= applies_from::dead_letter_retention;
}

} // namespace

result<void> list_dead_letter(apply_batch& batch, queue_id queue,
                              const dead_letter_row& letter) {
  if (!lists_ages(batch))
    return {};
  // A resubmitted request files its dead letter under the same id.
  const auto earlier = TRY(
    batch.rows.read(key::dead_letter(queue, letter.id), decode_dead_letter));
  if (earlier)
    batch.rows.erase(
      key::dead_letter_age(queue, earlier->failed_at, letter.id));
  batch.rows.put(key::dead_letter_age(queue, letter.failed_at, letter.id), "");
  return {};
}

result<void> apply_effect(apply_context& context,
                          const file_dead_letter& effect) {
  auto& batch = context.batch;
  const auto* head = TRY(batch.find_head(effect.queue, effect.partition));
  if (!head)
    return {};
  const auto block = TRY(block_of_message(context, effect));
  if (!block && effect.keeps_origin)
    return {};
  dead_letter_row row;
  row.id = effect.id;
  row.partition = effect.partition;
  row.partition_name = head->row.name;
  row.group = effect.group;
  row.error = effect.error;
  row.retries = effect.retries;
  row.offset = effect.offset;
  row.failed_at = context.out.stamp;
  // Before level 7, a message that retention had erased was filed empty.
  row.payload = "null";
  if (block) {
    const auto message = append_block::view(
      block, static_cast<uint32_t>(effect.offset - block->first()));
    row.transaction_id = message.transaction_id;
    row.message_id = message.message_id;
    row.payload = message.payload;
    row.headers = message.headers;
    row.trace_id = message.trace_id;
    row.pushed_at = message.created_at;
    row.replay_of = message.replay_of;
  }
  const auto row_key = key::dead_letter(effect.queue, effect.id);
  TRY(list_dead_letter(batch, effect.queue, row));
  if (counts_dead_letter(batch, effect.queue, row_key) &&
      !batch.rows.get(row_key))
    TRY(account_dead_letter(context, effect.queue, row, 1));
  batch.rows.put(row_key, encode(row, batch.level));
  return {};
}

result<void> apply_effect(apply_context& context,
                          const erase_dead_letters& effect) {
  auto& batch = context.batch;
  for (const auto& [queue, id] : effect.dead_letters) {
    const auto row_key = key::dead_letter(queue, id);
    batch.space.records.add_unread(batch.rows, row_key);
    const bool is_counted = counts_dead_letter(batch, queue, row_key);
    if (!is_counted && !lists_ages(batch)) {
      batch.rows.erase_unread(row_key);
      continue;
    }
    const auto letter = TRY(batch.rows.read(row_key, decode_dead_letter));
    if (letter && lists_ages(batch))
      batch.rows.erase(key::dead_letter_age(queue, letter->failed_at, id));
    if (letter && is_counted)
      TRY(account_dead_letter(context, queue, *letter, -1));
    batch.rows.erase(row_key);
  }
  return {};
}

} // namespace queen::actors
