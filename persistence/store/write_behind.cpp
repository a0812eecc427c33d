#include "persistence/store/write_behind.hpp"

#include "config/ensure.hpp"
#include "persistence/store/read_cancellation.hpp"
#include "persistence/store/recorded_batch.hpp"

#include <algorithm>

namespace queen::persistence {

namespace {

// Of the bytes that are enough, before a writer has to wait for the store
// below.
constexpr size_t most = 8;

} // namespace

write_behind::write_behind(std::unique_ptr<store> below, size_t waiting_bytes,
                           size_t cached_bytes, std::string cached_tables,
                           std::string_view short_lived_tables)
  : below_(std::move(below)), enough_bytes_(waiting_bytes),
    short_lived_(short_lived_tables.begin(), short_lived_tables.end()),
    cache_(cached_bytes, std::move(cached_tables)) {}

std::unique_ptr<write_batch> write_behind::new_batch() const {
  return std::make_unique<recorded_batch>();
}

result<void> write_behind::write(write_batch& batch) {
  // Every batch comes from new_batch(), so the kind is known.
  auto& ours = static_cast<recorded_batch&>(batch);
  auto& all = ours.operations();
  // Ranges are rare, and would have to hide rows of the store below.
  if (std::any_of(all.begin(), all.end(), [](auto& o) {
        return o.type == row_change::kind::erase_range;
      })) {
    auto written = write_below(all);
    ours.clear();
    return written;
  }
  bool too_much = false;
  {
    const std::lock_guard lock{guard_};
    for (auto& change : all)
      waiting_->write(std::move(change));
    too_much = waiting_->bytes() / most > enough_bytes_;
  }
  ours.clear();
  return too_much ? send_down() : result<void>{};
}

void write_behind::add(write_batch& batch, const row_change& change) const {
  for (auto& keys : short_lived_)
    if (!keys.admit(change))
      return;
  switch (change.type) {
  case row_change::kind::put:
    floors_.on_put(change.key);
    return batch.put(change.key, change.value);
  case row_change::kind::erase:
    return batch.erase(change.key);
  case row_change::kind::erase_range:
    return batch.erase_range(change.key, change.value);
  }
}

template <class Invalidate, class Change>
result<void> write_behind::change_below(Invalidate invalidate, Change change) {
  std::unique_lock lock{guard_};
  ENSURE(waiting_->empty() && leaving_->empty());
  bypassing_ = true;
  invalidate();
  lock.unlock();
  auto changed = change();
  lock.lock();
  bypassing_ = false;
  ++sendings_;
  return changed;
}

result<void> write_behind::write_below(const std::vector<row_change>& all) {
  const std::lock_guard alone{sending_};
  TRY(send_down_alone());
  const auto direct = below_->new_batch();
  for (const auto& each : all)
    add(*direct, each);
  const auto invalidate = [&] {
    for (const auto& change : all)
      if (change.type == row_change::kind::erase_range)
        cache_.erase_range(change.key, change.value);
      else
        cache_.invalidate(change.key);
  };
  return change_below(invalidate, [&] { return below_->write(*direct); });
}

bool write_behind::is_redundant(const row_change& change) const {
  if (!change.erases())
    return false;
  const std::lock_guard lock{guard_};
  return cache_.is_absent(change.key);
}

result<void> write_behind::send_down() const {
  const std::lock_guard alone{sending_};
  return send_down_alone();
}

result<void> write_behind::send_down_alone() const {
  TRY(write_leaving()); // what a failed attempt has left
  {
    const std::lock_guard lock{guard_};
    ENSURE(leaving_->empty());
    leaving_.swap(waiting_);
    ++sendings_;
  }
  return write_leaving();
}

result<void> write_behind::write_leaving() const {
  if (leaving_->empty())
    return {};
  for (auto& keys : short_lived_)
    keys.refresh(*below_);
  auto batch = batch_ ? std::move(batch_) : below_->new_batch();
  const auto changes = leaving_->sorted();
  for (const auto* change : changes)
    if (!is_redundant(*change))
      add(*batch, *change);
  const bool reusable = batch->bytes() <= 2 * enough_bytes_;
  TRY(below_->write(*batch));
  if (reusable)
    batch_ = std::move(batch);
  for (auto& keys : short_lived_)
    for (const auto* change : changes)
      keys.written(*change);
  remember(changes);
  // The written table is freed after the unlock.
  auto written = std::make_unique<row_table>(changes.size());
  const std::lock_guard lock{guard_};
  leaving_.swap(written);
  return {};
}

// A few at a time: readers, who find these rows in `leaving_` meanwhile, do not
// wait for all of them.
void write_behind::remember(const row_table::row_list& written) const {
  constexpr int at_once = 64;
  for (auto i = written.begin(); i != written.end();) {
    const std::lock_guard lock{guard_};
    for (int n = 0; n < at_once && i != written.end(); ++n, ++i)
      if ((*i)->erases())
        cache_.erase((*i)->key);
      else
        cache_.put((*i)->key, (*i)->value);
  }
}

const row_change* write_behind::newest(std::string_view key) const {
  for (const auto* rows : {waiting_.get(), leaving_.get()})
    if (const auto* found = rows->find(key))
      return found;
  return nullptr;
}

std::optional<std::string> write_behind::get(std::string_view key) const {
  read_cancellation::check();
  uint64_t sendings = 0;
  {
    const std::lock_guard lock{guard_};
    if (const auto* row = newest(key))
      return row->erases() ? std::nullopt
                           : std::optional{std::string{row->value}};
    if (const auto found = cache_.find(key))
      return std::optional{std::string{*found}};
    if (cache_.is_absent(key))
      return std::nullopt;
    sendings = sendings_;
  }
  auto row = below_->get(key);
  const std::lock_guard lock{guard_};
  if (sendings != sendings_ || bypassing_)
    return row;
  if (row)
    cache_.put(key, *row);
  else
    cache_.mark_absent(key);
  return row;
}

// For large rows, which the cache does not take.
std::optional<shared_row> write_behind::read(std::string_view key) const {
  {
    const std::lock_guard lock{guard_};
    if (const auto* row = newest(key)) {
      if (row->erases())
        return std::optional<shared_row>{};
      return std::optional{row->owner ? shared_row{row->owner, row->value}
                                      : shared_row{std::string{row->value}}};
    }
  }
  return below_->read(key);
}

void write_behind::expose(std::string_view lower,
                          std::string_view upper) const {
  bool hidden = false;
  {
    const std::lock_guard lock{guard_};
    hidden = !waiting_->range(lower, upper, 1).empty() ||
             !leaving_->range(lower, upper, 1).empty();
  }
  if (hidden)
    if (auto sent = send_down(); !sent)
      fail_read(sent.reason());
}

std::unique_ptr<cursor> write_behind::scan(std::string_view lower,
                                           std::string_view upper) const {
  expose(lower, upper);
  return below_->scan(lower, upper);
}

std::unique_ptr<cursor> write_behind::scan_index(std::string_view prefix,
                                                 std::string_view upper) const {
  expose(prefix, upper);
  // No row may reach the store below between the seek and the new floor.
  const std::lock_guard alone{sending_};
  const auto floor = floors_.floor(prefix);
  const auto lower = std::min(std::string_view{floor}, upper);
  auto rows = below_->scan(lower, upper);
  rows->seek(lower);
  floors_.raise(prefix, rows->valid() ? rows->key() : upper);
  return rows;
}

std::vector<stored_key> write_behind::list_keys(std::string_view lower,
                                                std::string_view upper,
                                                size_t limit) const {
  expose(lower, upper);
  return below_->list_keys(lower, upper, limit);
}

uint64_t write_behind::estimate(std::string_view lower,
                                std::string_view upper) const {
  auto below = dynamic_cast<const range_sizes*>(below_.get());
  return below ? below->estimate(lower, upper) : 0;
}

result<void> write_behind::scrub(const pacer& pace) const {
  auto below = dynamic_cast<const scrubbable*>(below_.get());
  return below ? below->scrub(pace) : result<void>{};
}

bool write_behind::needs_drain() const {
  const std::lock_guard lock{guard_};
  return waiting_->bytes() > enough_bytes_;
}

result<void> write_behind::flush() {
  TRY(send_down());
  return below_->flush();
}

result<void> write_behind::checkpoint(const std::string& directory) {
  TRY(send_down());
  return below_->checkpoint(directory);
}

result<void> write_behind::replace_by(const std::string& directory) {
  const std::lock_guard alone{sending_};
  TRY(send_down_alone());
  for (auto& keys : short_lived_)
    keys.invalidate();
  floors_.clear();
  return change_below([this] { cache_.clear(); },
                      [&] { return below_->replace_by(directory); });
}

store::sizes write_behind::size() const {
  auto all = below_->size();
  const std::lock_guard lock{guard_};
  all.memtable_bytes += waiting_->bytes();
  return all;
}

} // namespace queen::persistence
