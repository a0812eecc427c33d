#include "persistence/store/rocks/sorted_runs.hpp"

#include <boost/endian/conversion.hpp>

#include <algorithm>
#include <utility>

namespace queen::persistence {

namespace {

constexpr size_t version_bytes = 8;

uint64_t version_of(std::string_view internal_key) {
  return boost::endian::load_little_u64(reinterpret_cast<const unsigned char*>(
    internal_key.data() + internal_key.size() - version_bytes));
}

bool key_precedes(std::string_view a, std::string_view b) {
  const auto order = std::string_view{a.data(), a.size() - version_bytes} <=>
                     std::string_view{b.data(), b.size() - version_bytes};
  return order == 0 ? version_of(a) > version_of(b) : order < 0;
}

constexpr auto entry_precedes = [](memtable_entry a, memtable_entry b) {
  return key_precedes(internal_key_of(a), internal_key_of(b));
};

// Most tables grow at their end, so one run usually supplies a long stretch.
// Its end is found by doubling, without touching the entries in between.
sorted_runs::run merge_runs(std::span<const memtable_entry> a,
                            std::span<const memtable_entry> b) {
  sorted_runs::run out;
  out.reserve(a.size() + b.size());
  if (entry_precedes(b.front(), a.front()))
    std::swap(a, b);
  for (; !b.empty(); std::swap(a, b)) {
    size_t bound = 1;
    while (bound < a.size() && entry_precedes(a[bound], b.front()))
      bound *= 2;
    const auto* end = std::lower_bound(a.data() + bound / 2 + 1,
                                       a.data() + std::min(bound, a.size()),
                                       b.front(), entry_precedes);
    out.insert(out.end(), a.data(), end);
    a = a.subspan(end - a.data());
  }
  out.insert(out.end(), a.begin(), a.end());
  return out;
}

} // namespace

std::string_view internal_key_of(memtable_entry entry) {
  size_t length = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<uint8_t>(*entry++);
    length |= size_t{byte & 0x7fU} << shift;
    if (byte < 0x80)
      return {entry, length};
  }
}

void sorted_runs::insert(memtable_entry entry) {
  std::unique_lock lock{mutex_};
  if (!open_.empty() && entry_precedes(entry, open_.back()))
    seal();
  if (open_.empty())
    merge(lock);
  open_.push_back(entry);
}

sorted_runs::snapshot sorted_runs::take_snapshot() {
  const std::lock_guard lock{mutex_};
  if (!open_.empty())
    seal();
  return sealed_;
}

void sorted_runs::seal() {
  auto runs = std::make_shared<run_list>(*sealed_);
  runs->push_back(std::make_shared<run>(open_));
  open_.clear();
  sealed_ = std::move(runs);
}

// Readers do not wait for this. They change nothing while no run is open.
void sorted_runs::merge(std::unique_lock<std::mutex>& lock) {
  auto runs = *sealed_;
  lock.unlock();
  while (runs.size() >= 2 &&
         2 * runs[runs.size() - 2]->size() < 3 * runs.back()->size()) {
    const auto newest = std::move(runs.back());
    runs.pop_back();
    runs.back() = std::make_shared<run>(merge_runs(*runs.back(), *newest));
  }
  lock.lock();
  sealed_ = std::make_shared<run_list>(std::move(runs));
}

// -- reading ------------------------------------------------------------------

run_cursor::run_cursor(sorted_runs::snapshot runs) : runs_(std::move(runs)) {
  for (const auto& entries : *runs_)
    positions_.push_back({*entries});
}

void run_cursor::select_smallest() {
  current_ = nullptr;
  runner_up_ = nullptr;
  for (auto& run : positions_) {
    if (run.ended() || (runner_up_ && entry_precedes(runner_up_, run.front())))
      continue;
    if (current_ && entry_precedes(current_->front(), run.front())) {
      runner_up_ = run.front();
    } else {
      runner_up_ = entry();
      current_ = &run;
    }
  }
}

void run_cursor::seek(std::string_view internal_key) {
  const auto is_before = [internal_key](memtable_entry candidate) {
    return key_precedes(internal_key_of(candidate), internal_key);
  };
  for (auto& [entries, index] : positions_)
    index = std::partition_point(entries.begin(), entries.end(), is_before) -
            entries.begin();
  select_smallest();
}

void run_cursor::seek_for_prev(std::string_view internal_key) {
  seek(internal_key);
  if (!current_ || internal_key_of(current_->front()) != internal_key)
    prev();
}

void run_cursor::seek_to_first() {
  for (auto& run : positions_)
    run.index = 0;
  select_smallest();
}

void run_cursor::seek_to_last() {
  for (auto& run : positions_)
    run.index = run.entries.size();
  prev();
}

void run_cursor::next() {
  constexpr size_t prefetch_distance = 4;
  auto& run = *current_;
  if (++run.index + prefetch_distance < run.entries.size())
    __builtin_prefetch(run.entries[run.index + prefetch_distance]);
  if (run.ended() || (runner_up_ && entry_precedes(runner_up_, run.front())))
    select_smallest();
}

void run_cursor::prev() {
  current_ = nullptr;
  memtable_entry largest = nullptr;
  for (auto& run : positions_)
    if (run.index > 0 &&
        (!largest || entry_precedes(largest, run.entries[run.index - 1]))) {
      largest = run.entries[run.index - 1];
      current_ = &run;
    }
  if (current_)
    --current_->index;
  runner_up_ = largest; // makes `next` select again
}

size_t run_cursor::rank() const {
  size_t before = 0;
  for (const auto& run : positions_)
    before += run.index;
  return before;
}

} // namespace queen::persistence
