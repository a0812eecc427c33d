// Maintains the accounts of queues that have a size limit or remove idle
// partitions (docs/design/storage.md).

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/feature_levels.hpp"

namespace queen::actors {

using namespace domain;

namespace {

/// Bounds what one `survey_queue` reads.
class survey_budget {
public:
  bool exhausted() const { return spent_ >= bytes_max; }
  void spend(const persistence::cursor& row) {
    spent_ += bytes_per_row + row.value().size();
  }

private:
  static constexpr size_t bytes_max = 1 << 20, bytes_per_row = 1 << 10;
  size_t spent_ = 0;
};

void set_listed_idle(apply_batch& batch, partition_head& head, bool idle) {
  if (std::exchange(head.row.listed_idle, idle) == idle)
    return;
  const auto index_key =
    key::idle_index(head.queue, head.row.last_at, head.partition);
  if (idle)
    batch.rows.put_unread(index_key, "");
  else
    batch.rows.erase_unread(index_key);
  batch.heads.mark_changed(head);
}

void update_idle_index(apply_context& context, partition_head& head) {
  const bool idle =
    head.row.rows_from == head.row.next && head.row.dead_letters == 0;
  set_listed_idle(context.batch, head, idle);
  auto& grown = context.out.queues_with_idle;
  if (idle && (grown.empty() || grown.back() != head.queue))
    grown.push_back(head.queue);
}

void add_stored_bytes(apply_batch& batch, partition_head& head,
                      uint64_t bytes) {
  head.row.stored_bytes += bytes;
  batch.heads.mark_changed(head);
  batch.accounts.modify(head.queue).stored_bytes += bytes;
}

std::string position_of(const persistence::cursor& rows) {
  return rows.valid() ? std::string{rows.key()} : std::string{};
}

result<void> survey_appends(apply_batch& batch, queue_id queue,
                            queue_accounts& accounts) {
  const auto rows = batch.rows.store().scan(
    accounts.appends_from, key::appends_of(queue, accounts.surveyed_end));
  rows->seek(accounts.appends_from);
  for (survey_budget budget; rows->valid() && !budget.exhausted();) {
    budget.spend(*rows);
    partition_id partition = 0;
    offset_t first = 0;
    if (!key::parse_append(rows->key(), queue, partition, first))
      return error{errc::damaged, "invalid key of an append row"};
    const auto block = TRY(append_block::parse(
      persistence::shared_row{std::string{rows->value()}}, first));
    auto* head = TRY(batch.find_head(queue, partition));
    if (!head || block->index() >= accounts.counted_from_index) {
      rows->seek(key::appends_of(queue, partition + 1));
      continue;
    }
    add_stored_bytes(batch, *head, stored_bytes_of(block));
    rows->next();
  }
  accounts.appends_from = position_of(*rows);
  return {};
}

result<void> survey_dead_letters(apply_context& context, queue_id queue,
                                 queue_accounts& accounts) {
  const auto rows = context.batch.rows.store().scan(
    accounts.dead_letters_from, key::prefix_end(key::dead_letters_of(queue)));
  rows->seek(accounts.dead_letters_from);
  for (survey_budget budget; rows->valid() && !budget.exhausted();
       rows->next()) {
    budget.spend(*rows);
    const auto letter = TRY(decode_dead_letter(rows->value()));
    TRY(account_dead_letter(context, queue, letter, 1));
  }
  accounts.dead_letters_from = position_of(*rows);
  return {};
}

result<void> survey_partitions(apply_context& context, queue_id queue,
                               queue_accounts& accounts) {
  const auto rows = context.batch.rows.store().scan(
    accounts.partitions_from, key::prefix_end(key::partitions_of(queue)));
  rows->seek(accounts.partitions_from);
  for (survey_budget budget; rows->valid() && !budget.exhausted();
       rows->next()) {
    budget.spend(*rows);
    partition_id partition = 0;
    if (!key::parse_partition(rows->key(), queue, partition))
      return error{errc::damaged, "invalid key of a partition row"};
    auto* head = TRY(context.batch.find_head(queue, partition));
    if (head)
      update_idle_index(context, *head);
  }
  accounts.partitions_from = position_of(*rows);
  return {};
}

} // namespace

void open_accounts(apply_context& context, const queue_record& queue,
                   bool is_new) {
  const bool counts_bytes = queue.options.max_stored_bytes != 0;
  // Only with that index does a partition count its dead letters.
  const bool lists_idle =
    queue.options.idle_partition_seconds != 0 ||
    (queue.options.unordered &&
     context.batch.level >= applies_from::relists_dead_jobs);
  if (!counts_bytes && !lists_idle)
    return;
  auto& accounts = context.batch.accounts.modify(queue.id);
  if (counts_bytes && !std::exchange(accounts.counts_bytes, true) && !is_new) {
    accounts.counted_from_index = context.out.index;
    accounts.surveyed_end = context.batch.partition_ids.next;
    accounts.appends_from = key::appends_of_queue(queue.id);
  }
  if (lists_idle && !std::exchange(accounts.lists_idle, true) && !is_new) {
    accounts.dead_letters_from = key::dead_letters_of(queue.id);
    accounts.partitions_from = key::partitions_of(queue.id);
  }
}

void account_append(apply_batch& batch, partition_head& head,
                    const block_ptr& block) {
  const auto* accounts = batch.accounts.find(head.queue);
  if (!accounts)
    return;
  set_listed_idle(batch, head, false);
  if (accounts->counts_bytes)
    add_stored_bytes(batch, head, stored_bytes_of(block));
}

void account_trim(apply_context& context, partition_head& head,
                  uint64_t erased_bytes) {
  auto& book = context.batch.accounts;
  const auto* accounts = book.find(head.queue);
  if (!accounts)
    return;
  auto& row = head.row;
  const auto freed = row.rows_from == row.next
                       ? row.stored_bytes
                       : std::min(row.stored_bytes, erased_bytes);
  if (freed != 0) {
    row.stored_bytes -= freed;
    book.modify(head.queue).stored_bytes -= freed;
  }
  if (accounts->lists_idle)
    update_idle_index(context, head);
}

bool counts_dead_letter(const apply_batch& batch, queue_id queue,
                        std::string_view row_key) {
  const auto* accounts = batch.accounts.find(queue);
  return accounts && accounts->lists_idle &&
         (accounts->dead_letters_from.empty() ||
          row_key < accounts->dead_letters_from);
}

// The dead letter of a timer belongs to no partition.
result<void> account_dead_letter(apply_context& context, queue_id queue,
                                 const dead_letter_row& letter, int change) {
  auto* head = TRY(context.batch.find_head(queue, letter.partition));
  if (!head || (letter.group == timer_group && !letter.offset))
    return {};
  tally_update tally{context.batch, *head};
  auto& count = head->row.dead_letters;
  count = change > 0 ? count + 1 : count - std::min<uint64_t>(count, 1);
  tally.finish();
  // Retention has kept a dead job for its dead letters, and may have put off
  // its next visit for up to an hour.
  if (count == 0 && head->row.listed > head->row.last_at &&
      context.batch.level >= applies_from::relists_dead_jobs)
    context.batch.move_retention(*head, head->row.last_at);
  context.batch.heads.mark_changed(*head);
  update_idle_index(context, *head);
  return {};
}

result<void> apply_effect(apply_context& context, const survey_queue& effect) {
  auto& book = context.batch.accounts;
  if (!book.find(effect.queue))
    return {};
  auto& accounts = book.modify(effect.queue);
  if (!accounts.appends_from.empty())
    return survey_appends(context.batch, effect.queue, accounts);
  if (!accounts.dead_letters_from.empty())
    return survey_dead_letters(context, effect.queue, accounts);
  if (!accounts.partitions_from.empty())
    return survey_partitions(context, effect.queue, accounts);
  return {};
}

} // namespace queen::actors
