#include "actors/dead_letter/replay_order.hpp"

#include "actors/partition/block_reader.hpp"

#include <algorithm>
#include <tuple>

namespace queen::actors::queries {

// Dead letters without an offset sort first, by failure time.
bool replay_order::entry::operator<(const entry& other) const {
  return std::tie(partition_name, offset, failed_at, message_id, letter.id) <
         std::tie(other.partition_name, other.offset, other.failed_at,
                  other.message_id, other.letter.id);
}

void replay_order::add(const found_dead_letter& letter) {
  auto& row = letter.row;
  entries_.push_back({row.partition_name, row.partition, row.offset,
                      row.failed_at, row.message_id, letter.ref,
                      row.group == domain::timer_group});
  std::push_heap(entries_.begin(), entries_.end());
  if (entries_.size() <= limit_)
    return;
  std::pop_heap(entries_.begin(), entries_.end());
  entries_.pop_back();
}

bool replay_order::step(const persistence::store& store, size_t budget) {
  if (!lookups_) {
    lookups_.emplace();
    for (size_t i = 0; i < entries_.size(); ++i)
      if (auto& item = entries_[i]; !item.offset && !item.from_timer) {
        auto& partition = (*lookups_)[item.partition];
        partition.queue = item.letter.queue;
        partition.unresolved.emplace(item.message_id, i);
      }
  }
  while (!lookups_->empty() && budget > 0) {
    auto first = lookups_->begin();
    auto& search = first->second;
    --budget;
    bool paused = false;
    stored_blocks{store, search.queue, first->first}.forward(
      search.next, [&](const domain::block_ptr& block) {
        for (uint32_t i = 0; i < block->count(); ++i) {
          auto message = domain::append_block::view(block, i);
          while (auto found = search.unresolved.extract(message.message_id))
            entries_[found.mapped()].offset = message.offset;
        }
        search.next = block->end();
        budget -= std::min<size_t>(budget, block->count());
        paused = budget == 0 && !search.unresolved.empty();
        return !paused && !search.unresolved.empty();
      });
    if (!paused)
      lookups_->erase(first);
  }
  return lookups_->empty();
}

std::map<std::string, std::deque<replay_order::located>>
replay_order::take(size_t count) {
  std::sort(entries_.begin(), entries_.end());
  entries_.resize(std::min(entries_.size(), count));
  std::map<std::string, std::deque<located>> out;
  for (auto& item : std::exchange(entries_, {}))
    out[item.partition_name].push_back({item.letter, item.offset});
  return out;
}

} // namespace queen::actors::queries
