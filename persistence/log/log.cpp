#include "persistence/log/log.hpp"

#include "config/ensure.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>
#include <xxhash.h>

namespace queen::persistence {

namespace {

// One step of filling a spare: no longer than a sync.
constexpr uint64_t fill_step = 256 << 10;
// The size of a new segment when the disk has no space for a whole one.
constexpr uint64_t small_segment_bytes = 4 << 20;
constexpr const char* making_name = "segment-making";
constexpr const char* filling_name = "spare-filling";
// A buffer that one large batch grew past this is given back.
constexpr size_t buffer_kept = 4 << 20;

/// Makes room for so many bytes in memory that a file can write without a copy,
/// behind as many bytes of padding as it returns.
size_t clear_aligned(std::string& buffer, size_t bytes) {
  buffer.clear();
  buffer.reserve(unbuffered_block + bytes);
  buffer.resize(-reinterpret_cast<uintptr_t>(buffer.data()) % unbuffered_block);
  return buffer.size();
}

result<void> fill(file& into, uint64_t from, uint64_t to) {
  std::string zeros;
  const auto lead = clear_aligned(zeros, fill_step);
  zeros.resize(lead + fill_step);
  while (from < to) {
    auto size = std::min<uint64_t>(fill_step, to - from);
    TRY(into.write_at(from, {zeros.data() + lead, size}));
    from += size;
  }
  return {};
}

} // namespace

log::log(disk& on, std::string directory, log_options options)
  : disk_(on), directory_(std::move(directory)), options_(options) {}

std::string log::path(const std::string& name) const {
  return directory_ + "/" + name;
}

uint64_t log::new_incarnation() {
  uint64_t number[2] = {options_.incarnation_seed, ++incarnations_};
  return XXH3_64bits(number, sizeof number) | 1; // never zero
}

result<std::unique_ptr<log>> log::open(disk& on, std::string directory,
                                       log_options options,
                                       const on_record& replay) {
  ENSURE(options.segment_bytes >= 4 * segment_header_bytes);
  ENSURE(options.segment_bytes % unbuffered_block == 0);
  std::unique_ptr<log> made{new log(on, std::move(directory), options)};
  TRY(made->recover(replay));
  return made;
}

uint64_t log::bytes() const {
  uint64_t sum = 0;
  for (auto& s : live_)
    sum += s.capacity;
  return sum;
}

uint64_t log::note(const log_append& what, uint64_t position) {
  if (what.kind == record_kind::hard_state) {
    states_[what.group] = {what, live_.back().sequence};
  } else if (what.kind == record_kind::snapshot) {
    // Segments go in order, so this record outlives what it ends.
    for (auto& s : live_)
      s.newest.erase(what.group);
  } else {
    auto& newest = live_.back().newest[what.group];
    newest = std::max(newest, what.index);
  }
  const auto end =
    position + record_bytes(what.payload ? what.payload->size() : 0);
  index_->add(what, {live_.back().sequence, position, end});
  return end;
}

// -- appending ----------------------------------------------------------------

result<void> log::append(std::span<const log_append> records) {
  if (failed_)
    return *failed_;
  return checked(write(records));
}

result<void> log::checked(result<void> done) {
  if (!done && !std::exchange(lacks_file_, false))
    failed_ = done.reason();
  return done;
}

result<void> log::write(std::span<const log_append> records) {
  while (!records.empty()) {
    // As many as the segment has room for; a seal must fit behind them.
    auto room = live_.back().capacity - position_ - record_bytes(0);
    size_t count = 0;
    for (uint64_t bytes = 0; count < records.size(); ++count) {
      auto& payload = records[count].payload;
      bytes += record_bytes(payload ? payload->size() : 0);
      if (bytes > room)
        break;
    }
    if (count == 0) {
      auto& payload = records[0].payload;
      if (auto done = find_next(segment_header_bytes + record_bytes(0) +
                                record_bytes(payload ? payload->size() : 0));
          !done) {
        lacks_file_ = true;
        return done;
      }
      TRY(seal());
      TRY(next_segment());
      continue;
    }
    // The missing marker is the evidence of a cut until all records are there.
    bool marked = !cut_tail_ || count == records.size();
    TRY(write_batch(records.subspan(0, count), marked));
    records = records.subspan(count);
    if (marked)
      cut_tail_.reset();
  }
  return {};
}

result<void> log::write_batch(std::span<const log_append> records,
                              bool marked) {
  auto bytes = begun_block_.size() + unbuffered_block + sizeof chain_;
  for (auto& r : records)
    bytes += record_bytes(r.payload ? r.payload->size() : 0);
  const auto lead = clear_aligned(buffer_, bytes);
  buffer_ += begun_block_;
  ++batch_;
  auto record_position = position_;
  for (auto& r : records) {
    chain_ = encode_record(
      r, {incarnation_, chain_, batch_, &r == &records.back(), true}, buffer_);
    if (r.kind != record_kind::seal)
      record_position = note(r, record_position);
  }
  auto start = position_ - begun_block_.size();
  // Of the durable bytes, only those in `begun_block_` are written again.
  ENSURE(start % unbuffered_block == 0 && start >= segment_header_bytes);
  auto size = buffer_.size() - lead;
  auto whole = size - size % unbuffered_block;
  begun_block_.assign(buffer_, lead + whole);
  if (marked) // it fits: room for a seal is always left
    buffer_ += end_marker(chain_);
  if (buffer_.size() > lead + whole)
    buffer_.resize(lead + whole + unbuffered_block, '\0');
  const auto blocks = std::string_view{buffer_}.substr(lead);
  TRY(current_->write_at(start, blocks));
  TRY(current_->sync());
  position_ = start + size;
  ENSURE(position_ <= live_.back().capacity);
  if (buffer_.capacity() > buffer_kept)
    std::string{}.swap(buffer_);
  return {};
}

result<void> log::continue_at(uint64_t position) {
  position_ = position;
  begun_block_.resize(position % unbuffered_block);
  auto got = current_->read_at(position - begun_block_.size(), begun_block_);
  return got ? result<void>{} : got.reason();
}

result<void> log::seal() {
  log_append end;
  end.kind = record_kind::seal;
  return write_batch({&end, 1}, false);
}

result<void> log::find_next(uint64_t at_least) {
  auto blocks = (at_least + unbuffered_block - 1) / unbuffered_block;
  const auto needed = blocks * unbuffered_block;
  auto capacity = std::max(options_.segment_bytes, needed);
  if (next_ && next_->capacity >= needed)
    return {};
  adjust_reserve();
  next_file next{"", nullptr, capacity};
  if (capacity == options_.segment_bytes && !spares_.empty()) {
    next.name = spares_.back();
    auto opened = TRY(disk_.open(path(next.name), buffering::none));
    spares_.pop_back();
    next.what = std::move(opened);
  } else if (capacity == options_.segment_bytes && filling_) {
    if (auto done = fill(*filling_, filled_, capacity); !done) {
      drop_spares();
      return done;
    }
    filled_ = 0;
    next.name = filling_name;
    next.what = std::move(filling_);
  } else {
    const auto small =
      std::max(needed, std::min(small_segment_bytes, options_.segment_bytes));
    if (has_space_ && capacity > small && create_next(capacity))
      return {};
    return create_next(small);
  }
  next_ = std::move(next);
  return {};
}

result<void> log::create_next(uint64_t capacity) {
  next_.reset(); // it may have the same name
  auto made = TRY(disk_.create(path(making_name), buffering::none));
  if (auto done = fill(*made, 0, capacity); !done) {
    // The partial file would hold the last free bytes of the disk.
    std::ignore = disk_.remove(path(making_name));
    return done;
  }
  next_ = next_file{making_name, std::move(made), capacity};
  return {};
}

result<void> log::next_segment() {
  auto next = std::move(*next_);
  next_.reset();
  segment_header header;
  header.sequence = live_.empty() ? 1 : live_.back().sequence + 1;
  header.incarnation = new_incarnation();
  header.capacity = next.capacity;
  header.batch = batch_ + 1;
  header.marks_end = true;
  // Under its own name only when all of it is there: a crash before leaves a
  // file that nobody reads.
  auto first_blocks = encode(header);
  first_blocks.resize(segment_header_bytes, '\0');
  if (!cut_tail_)
    first_blocks += end_marker(header.incarnation);
  first_blocks.resize(segment_header_bytes + unbuffered_block, '\0');
  ENSURE(!segment_sequence(next.name)); // no live segment is overwritten
  TRY(next.what->write_at(0, first_blocks));
  TRY(next.what->sync());
  TRY(disk_.rename(path(next.name), path(segment_name(header.sequence))));
  next.what->on_renamed(path(segment_name(header.sequence)));
  TRY(disk_.sync_directory(directory_));
  current_ = std::move(next.what);
  incarnation_ = header.incarnation;
  chain_ = header.incarnation;
  position_ = segment_header_bytes;
  begun_block_.clear();
  live_.push_back({header.sequence, next.capacity, {}});
  return {};
}

// -- spares -------------------------------------------------------------------

void log::adjust_reserve() {
  // If the disk cannot be measured, the last measurement stands.
  const auto space = disk_.space(directory_);
  if (!space)
    return;
  const auto limit = options_.disk_high_percent;
  above_limit_ = !space->stays_below(limit);
  has_space_ = space->stays_below(limit, options_.segment_bytes - filled_);
  if (above_limit_ || (filling_ && !has_space_))
    drop_spares();
}

// A file that cannot be removed only wastes space until the next boot.
void log::drop_spares() {
  if (std::exchange(filling_, nullptr))
    spares_.emplace_back(filling_name);
  filled_ = 0;
  for (const auto& name : std::exchange(spares_, {})) {
    ENSURE(!segment_sequence(name));
    std::ignore = disk_.remove(path(name));
  }
}

result<void> log::prepare_spare() {
  adjust_reserve();
  if (!wants_spare())
    return {};
  if (!filling_) {
    auto made = TRY(disk_.create(path(filling_name), buffering::none));
    filling_ = std::move(made);
    filled_ = 0;
  }
  auto to = std::min(filled_ + fill_step, options_.segment_bytes);
  TRY(fill(*filling_, filled_, to));
  filled_ = to;
  return {};
}

// -- releasing ----------------------------------------------------------------

result<void> log::release(uint32_t group, uint64_t index) {
  mark_released(group, index, std::nullopt);
  const auto freed = free_segments(SIZE_MAX);
  return freed ? result<void>{} : freed.reason();
}

result<void> log::retire_files() {
  if (failed_)
    return *failed_;
  if (retired_ != 0)
    return {};
  next_.reset();
  drop_spares();
  TRY(remove_spares(disk_, directory_));
  // A small one, because appends wait while it is filled.
  TRY(create_next(std::min(small_segment_bytes, options_.segment_bytes)));
  TRY(checked(seal()));
  retired_ = live_.back().sequence;
  return checked(next_segment());
}

void log::mark_released(uint32_t group, uint64_t index,
                        std::optional<uint64_t> held_after) {
  auto& upto = released_[group];
  upto = std::max(upto, index);
  holds_.set(group, held_after);
}

result<bool> log::free_segments(size_t count_max) {
  if (failed_)
    return *failed_;
  while (live_.size() > 1 && is_released(live_.front()) && !is_front_held()) {
    if (count_max-- == 0)
      return true;
    if (auto done = checked(free_front()); !done) {
      if (!good())
        return done.reason();
      break; // the next release goes on
    }
  }
  return false;
}

bool log::is_front_held() const {
  const auto& newest = live_.front().newest;
  if (!holds_.covers(newest) &&
      !(options_.archive && options_.archive->covers(newest)))
    return false;
  uint64_t held_bytes = 0;
  for (size_t i = 0; i + 1 < live_.size() && is_released(live_[i]); ++i)
    held_bytes += live_[i].capacity;
  // On a disk that cannot be measured, a hold would have no bound.
  const auto space = disk_.space(directory_);
  return space &&
         segment_holds::fits(held_bytes, *space, options_.disk_high_percent);
}

bool log::is_released(const live_segment& segment) const {
  return std::all_of(
    segment.newest.begin(), segment.newest.end(), [this](const auto& held) {
      const auto released = released_.find(held.first);
      return released != released_.end() && released->second >= held.second;
    });
}

result<void> log::free_front() {
  ENSURE(live_.size() > 1); // the current segment is never freed
  ENSURE(live_[1].sequence == live_.front().sequence + 1);
  // A hard state that only this segment holds moves to the current one.
  std::vector<log_append> moved;
  for (auto& [group, kept] : states_)
    if (kept.sequence == live_.front().sequence)
      moved.push_back(kept.what);
  if (!moved.empty())
    TRY(write(moved));
  auto front = live_.front();
  auto name = path(segment_name(front.sequence));
  ENSURE(is_released(front));
  for (const auto& [group, kept] : states_)
    ENSURE(kept.sequence > front.sequence);
  index_->remove_segment(front.sequence);
  adjust_reserve();
  if (front.capacity == options_.segment_bytes && !above_limit_ &&
      front.sequence > retired_ && spares_.size() < options_.spares_max) {
    auto spare = fmt::format("spare-{:08x}", ++spare_number_);
    TRY(disk_.rename(name, path(spare)));
    spares_.push_back(std::move(spare));
  } else if (auto done = disk_.remove(name); !done) {
    return done;
  }
  live_.pop_front();
  adjust_reserve();
  // So that segments go in order: a crash must not leave a gap.
  return disk_.sync_directory(directory_);
}

} // namespace queen::persistence
