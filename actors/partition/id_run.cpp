#include "actors/partition/id_run.hpp"

#include <algorithm>
#include <cmath>
#include <span>
#include <stdexcept>

namespace queen::actors {

id_run::id_run(std::vector<id_slot> slots)
  : count_(slots.size()), filter_(slots.size()), slots_(std::move(slots)) {
  for (auto slot : slots_)
    filter_.add(tag_in(slot));
}

bool id_run::spill(persistence::scratch_file& file) {
  if (!in_memory())
    return true;
  extent_ = file.put({reinterpret_cast<const char*>(slots_.data()),
                      slots_.size() * sizeof(id_slot)});
  if (!extent_)
    return false;
  slots_ = std::vector<id_slot>{}; // `{}` alone would keep the memory
  return true;
}

std::vector<id_slot> id_run::read(size_t from, size_t end) const {
  if (in_memory())
    return {slots_.begin() + static_cast<long>(from),
            slots_.begin() + static_cast<long>(end)};
  std::vector<id_slot> out(end - from);
  const auto loaded =
    extent_->read(from * sizeof(id_slot), {reinterpret_cast<char*>(out.data()),
                                           out.size() * sizeof(id_slot)});
  // The partition's actor fails, and the next one reloads the ids from the
  // store.
  if (!loaded)
    throw std::runtime_error(loaded.reason().detail);
  return out;
}

std::vector<id_slot> id_run::read_all() const {
  return read(0, count_);
}

// Tags are uniformly distributed, so a tag predicts its position to within
// about the square root of their number. If the window misses, it is doubled.
std::vector<id_slot> id_run::slots_with_tag(uint32_t tag) const {
  const auto estimate = static_cast<size_t>(tag * uint64_t{count_} >> 32);
  for (auto radius = 16 + static_cast<size_t>(std::sqrt(count_));;
       radius *= 2) {
    const auto from = estimate - std::min(radius, estimate),
               to = std::min(count_, estimate + radius);
    auto out = read(from, to);
    if ((from > 0 && tag_in(out.front()) >= tag) ||
        (to < count_ && tag_in(out.back()) <= tag))
      continue;
    std::erase_if(out, [&](auto slot) { return tag_in(slot) != tag; });
    return out;
  }
}

id_run merged(const std::vector<const id_run*>& runs) {
  std::vector<id_slot> out;
  for (auto run : runs) {
    auto run_slots = run->read_all();
    const auto middle = static_cast<long>(out.size());
    out.insert(out.end(), run_slots.begin(), run_slots.end());
    std::inplace_merge(out.begin(), out.begin() + middle, out.end());
  }
  return id_run{std::move(out)};
}

} // namespace queen::actors
