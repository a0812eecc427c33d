#include "tests/sim/committed_log.hpp"

namespace queen::sim {

void committed_log::follow(uint32_t group, uint64_t applied,
                           listener on_entry) {
  auto& followed =
    groups_.try_emplace(group, followed_group{applied, {}}).first->second;
  followed.listeners.push_back(std::move(on_entry));
}

complaints committed_log::add(uint32_t group, const committed_record& record) {
  const auto found = groups_.find(group);
  if (found == groups_.end() || record.index <= found->second.last_index)
    return {};
  auto& followed = found->second;
  const auto name = "entry " + std::to_string(record.index) + " of group " +
                    std::to_string(group);
  if (record.index != ++followed.last_index)
    return {name + " was applied before its predecessor"};
  auto entry = record.entry;
  if (!entry && record.bytes) {
    auto decoded = domain::decode_entry(record.bytes);
    if (!decoded)
      return {name + " cannot be decoded"};
    entry = std::make_shared<const domain::log_entry>(std::move(*decoded));
  }
  if (entry)
    for (auto& on_entry : followed.listeners)
      on_entry(*entry);
  return {};
}

} // namespace queen::sim
