#include "actors/query/letter_order.hpp"

#include "actors/partition/block_reader.hpp"

#include <algorithm>
#include <tuple>

namespace queen::actors::queries {

// Letters without an offset come first, in the order of their failures.
bool letter_order::entry::operator<(const entry& other) const {
  return std::tie(partition_name, offset, failed_at, message_id, letter.id) <
         std::tie(other.partition_name, other.offset, other.failed_at,
                  other.message_id, other.letter.id);
}

void letter_order::add(const found_letter& letter) {
  auto& row = letter.row;
  entries_.push_back({row.partition_name, row.partition, row.offset,
                      row.failed_at, row.message_id, letter.which,
                      row.group == domain::timer_group});
  std::push_heap(entries_.begin(), entries_.end());
  if (entries_.size() <= limit_)
    return;
  std::pop_heap(entries_.begin(), entries_.end());
  entries_.pop_back();
}

bool letter_order::go_on(const persistence::store& store, size_t rows) {
  if (!lookups_) {
    lookups_.emplace();
    for (size_t i = 0; i < entries_.size(); ++i)
      if (auto& one = entries_[i]; !one.offset && !one.of_timer) {
        auto& partition = (*lookups_)[one.partition];
        partition.queue = one.letter.queue;
        partition.wanted.emplace(one.message_id, i);
      }
  }
  while (!lookups_->empty() && rows > 0) {
    auto first = lookups_->begin();
    auto& search = first->second;
    --rows;
    bool paused = false;
    stored_blocks{store, search.queue, first->first}.forward(
      search.next, [&](const domain::block_ptr& block) {
        for (uint32_t i = 0; i < block->count(); ++i) {
          auto message = domain::append_block::view(block, i);
          while (auto found = search.wanted.extract(message.message_id))
            entries_[found.mapped()].offset = message.offset;
        }
        search.next = block->end();
        rows -= std::min<size_t>(rows, block->count());
        paused = rows == 0 && !search.wanted.empty();
        return !paused && !search.wanted.empty();
      });
    if (!paused)
      lookups_->erase(first);
  }
  return lookups_->empty();
}

std::map<std::string, std::deque<domain::dead_letter_ref>>
letter_order::take() {
  std::sort(entries_.begin(), entries_.end());
  std::map<std::string, std::deque<domain::dead_letter_ref>> out;
  for (auto& one : std::exchange(entries_, {}))
    out[one.partition_name].push_back(one.letter);
  return out;
}

} // namespace queen::actors::queries
