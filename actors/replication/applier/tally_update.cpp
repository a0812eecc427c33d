#include "actors/replication/applier/tally_update.hpp"

#include "config/ensure.hpp"

namespace queen::actors {

using namespace domain;

tally_update::tally_update(apply_batch& batch, partition_head& head,
                           bool is_new)
  : batch_(batch), head_(head), tally_(batch.tallies.modify(head.queue)) {
  if (tally_ && !tally_->includes(head.partition))
    tally_ = nullptr;
  if (!tally_)
    return;
  auto& row = head.row;
  row.marks.resize(tally_->readers.size(), tallied_mark(row, row.marks.size()));
  if (is_new)
    return;
  before_ = entries_of(*tally_, row);
  tally_->add(row, -1);
}

void tally_update::on_append(offset_t first) {
  auto& row = head_.row;
  for (size_t reader = 0; tally_ && reader < row.marks.size(); ++reader) {
    auto& mark = row.marks[reader];
    if (!mark.has_cursor && row.last_at < tally_->readers[reader].start.from)
      mark.consumed = row.next;
    if (first_pending(row, mark.consumed) >= first)
      mark.pending_since = row.last_at;
  }
}

void tally_update::on_cursor(const put_cursor& effect) {
  const auto reader = tally_ ? tally_->find_reader(effect.group) : std::nullopt;
  if (!reader)
    return;
  auto& mark = head_.row.marks[*reader];
  const auto before =
    std::exchange(mark, mark_of(effect.cursor, tally_->queue.options));
  if (mark.consumed >= before.consumed)
    mark.pending_since = before.pending_since;
}

void tally_update::finish() {
  if (!tally_)
    return;
  auto& row = head_.row;
  for (auto& mark : row.marks)
    if (first_pending(row, mark.consumed) + 1 >= row.next)
      mark.pending_since = row.last_at;
  tally_->add(row, 1);
  batch_.heads.mark_changed(head_);
  const auto after = entries_of(*tally_, row);
  const auto key_of = [this](const tally_entry& entry) {
    return key::tally_index(head_.queue, entry.section, entry.at,
                            head_.partition);
  };
  for (const auto& entry : before_)
    if (!std::binary_search(after.begin(), after.end(), entry))
      batch_.rows.erase_unread(key_of(entry));
  for (const auto& entry : after)
    if (!std::binary_search(before_.begin(), before_.end(), entry))
      batch_.rows.put_unread(key_of(entry), "");
}

void tally_update::finish_erased() const {
  ENSURE(before_.empty());
}

} // namespace queen::actors
