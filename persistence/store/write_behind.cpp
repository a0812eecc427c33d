#include "persistence/store/write_behind.hpp"

#include "config/ensure.hpp"
#include "persistence/store/read_cancellation.hpp"
#include "persistence/store/recorded_batch.hpp"

#include <algorithm>

namespace queen::persistence {

namespace {

using operation = write_batch::operation;

// What a row costs beside its bytes: its place in the index and two strings.
constexpr size_t row_bytes = 128;
// Of the bytes that are enough, before a writer has to wait for the store
// below.
constexpr size_t most = 8;

bool erases(const operation& what) {
  return what.type == operation::kind::erase;
}

void add(write_batch& to, index_floors& floors, const operation& what) {
  switch (what.type) {
  case operation::kind::put:
    floors.on_put(what.key);
    return to.put(what.key, what.bytes());
  case operation::kind::erase:
    return to.erase(what.key);
  case operation::kind::erase_range:
    return to.erase_range(what.key, what.value);
  }
}

} // namespace

write_behind::write_behind(std::unique_ptr<store> below, size_t waiting_bytes,
                           size_t cached_bytes, std::string cached_tables,
                           std::optional<char> short_lived)
  : below_(std::move(below)), enough_bytes_(waiting_bytes),
    short_lived_(short_lived), cache_(cached_bytes, std::move(cached_tables)) {}

std::unique_ptr<write_batch> write_behind::new_batch() const {
  return std::make_unique<recorded_batch>();
}

result<void> write_behind::write(write_batch& batch) {
  // Every batch comes from new_batch(), so the kind is known.
  auto& ours = static_cast<recorded_batch&>(batch);
  auto& all = ours.operations();
  // Ranges are rare, and would have to hide rows of the store below.
  if (std::any_of(all.begin(), all.end(), [](auto& o) {
        return o.type == operation::kind::erase_range;
      })) {
    auto written = write_below(all);
    ours.clear();
    return written;
  }
  bool too_much = false;
  {
    const std::lock_guard lock{guard_};
    waiting_bytes_ += ours.bytes() + all.size() * row_bytes;
    too_much = waiting_bytes_ / most > enough_bytes_;
    for (auto& each : all)
      waiting_.write(std::move(each));
  }
  ours.clear();
  return too_much ? send_down() : result<void>{};
}

template <class Invalidate, class Change>
result<void> write_behind::change_below(Invalidate invalidate, Change change) {
  std::unique_lock lock{guard_};
  ENSURE(waiting_.empty() && leaving_.empty());
  bypassing_ = true;
  invalidate();
  lock.unlock();
  auto changed = change();
  lock.lock();
  bypassing_ = false;
  ++sendings_;
  return changed;
}

result<void> write_behind::write_below(const std::vector<operation>& all) {
  const std::lock_guard alone{sending_};
  TRY(send_down_alone());
  const auto direct = below_->new_batch();
  for (const auto& each : all)
    if (short_lived_.admit(each))
      add(*direct, floors_, each);
  const auto invalidate = [&] {
    for (const auto& change : all)
      if (change.type == operation::kind::erase_range)
        cache_.erase_range(change.key, change.value);
      else
        cache_.invalidate(change.key);
  };
  return change_below(invalidate, [&] { return below_->write(*direct); });
}

bool write_behind::is_redundant(const row& change) const {
  if (!erases(change))
    return false;
  const std::lock_guard lock{guard_};
  return cache_.is_absent(change.key);
}

result<void> write_behind::send_down() const {
  const std::lock_guard alone{sending_};
  return send_down_alone();
}

result<void> write_behind::send_down_alone() const {
  {
    const std::lock_guard lock{guard_};
    leaving_.swap(waiting_);
    waiting_bytes_ = 0;
    ++sendings_;
  }
  if (leaving_.empty())
    return {};
  if (!batch_)
    batch_ = below_->new_batch();
  const auto all = leaving_.sorted();
  short_lived_.refresh(*below_);
  for (const auto* each : all)
    if (short_lived_.admit(*each) && !is_redundant(*each))
      add(*batch_, floors_, *each);
  const bool usual = batch_->bytes() <= 2 * enough_bytes_;
  auto written = below_->write(*batch_);
  if (!usual || !written)
    batch_.reset();
  if (written) {
    for (const auto* each : all)
      short_lived_.written(*each);
    remember(all);
  }
  recent_rows gone; // after the lock
  const std::lock_guard lock{guard_};
  if (!written)
    for (const auto* each : all)
      if (!waiting_.find(each->key)) // else that is newer
        waiting_.write(row{*each});
  gone.swap(leaving_);
  return written;
}

// A few at a time: readers, who find these rows in `leaving_` meanwhile, do not
// wait for all of them.
void write_behind::remember(const std::vector<const row*>& written) const {
  constexpr int at_once = 64;
  for (auto i = written.begin(); i != written.end();) {
    const std::lock_guard lock{guard_};
    for (int n = 0; n < at_once && i != written.end(); ++n, ++i)
      if (erases(**i))
        cache_.erase((*i)->key);
      else
        cache_.put((*i)->key, (*i)->bytes());
  }
}

const write_behind::row* write_behind::newest(std::string_view key) const {
  for (const auto* rows : {&waiting_, &leaving_})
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
      return erases(*row) ? std::nullopt
                          : std::optional{std::string{row->bytes()}};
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
      if (erases(*row))
        return std::optional<shared_row>{};
      return std::optional{row->shared.owner ? row->shared
                                             : shared_row{row->value}};
    }
  }
  return below_->read(key);
}

void write_behind::expose(std::string_view lower,
                          std::string_view upper) const {
  bool hidden = false;
  {
    const std::lock_guard lock{guard_};
    hidden = waiting_.overlaps(lower, upper) || leaving_.overlaps(lower, upper);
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
  return waiting_bytes_ > enough_bytes_;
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
  short_lived_.invalidate();
  floors_.clear();
  return change_below([this] { cache_.clear(); },
                      [&] { return below_->replace_by(directory); });
}

store::sizes write_behind::size() const {
  auto all = below_->size();
  const std::lock_guard lock{guard_};
  all.memtable_bytes += waiting_bytes_;
  return all;
}

} // namespace queen::persistence
