#include "actors/replication/raft/entry_levels.hpp"

#include "actors/domain/entry_header.hpp"
#include "actors/domain/operations.hpp"

#include <algorithm>

namespace queen::actors {

format_level level_of(const raft::entry& entry) {
  bool command = entry.kind == raft::entry_kind::command && entry.payload &&
                 !entry.payload->empty();
  return command ? static_cast<format_level>(entry.payload->front())
                 : first_level;
}

format_level highest_level(const std::vector<raft::entry>& entries) {
  auto highest = first_level;
  for (auto& e : entries)
    highest = std::max(highest, level_of(e));
  return highest;
}

result<void> check_levels(const raft::message& message) {
  auto append = std::get_if<raft::append_request>(&message.body);
  auto level = append ? highest_level(append->entries) : first_level;
  if (level <= newest_level)
    return {};
  return error{errc::format_newer,
               "node " + std::to_string(message.from) +
                 " sends entries of format level " + std::to_string(level) +
                 ", and this version reads up to " +
                 std::to_string(newest_level) +
                 ": upgrade this node to the version that the others run; none "
                 "of those entries were written here"};
}

result<void> entry_levels::raise(domain::log_entry& entry,
                                 environment& env) const {
  if (formats_)
    if (auto supported = formats_->check_members(group_, entry.level);
        !supported)
      return supported;
  if (group_ == 0 && status_->level.load() == first_level)
    entry.effects.emplace_back(domain::name_cluster{env.new_uuid()});
  return {};
}

result<std::shared_ptr<const std::string>>
entry_levels::encode(domain::log_entry& entry, environment& env,
                     format_level logged) {
  const auto current =
    std::max(logged, status_->level.load(std::memory_order_relaxed));
  // An entry without effects may exist only to raise the level.
  entry.level = std::max(current, entry.level);
  if (entry.level < newest_level)
    entry.level = std::max(entry.level, domain::level_needed(entry));
  if (entry.level > current)
    if (auto raised = raise(entry, env); !raised)
      return raised.reason();
  const auto offset_us =
    entry.stamp == 0 ? 0 : clock_offset_.measure(*status_, env);
  return std::make_shared<const std::string>(
    domain::encode_with_offset(entry, offset_us));
}

result<std::shared_ptr<const std::string>>
entry_levels::encode(std::shared_ptr<domain::log_entry>& entry,
                     environment& env) {
  if (status_->level.load(std::memory_order_relaxed) == first_level &&
      std::max(entry->level, domain::level_needed(*entry)) > first_level)
    entry = std::make_shared<domain::log_entry>(*entry);
  return encode(*entry, env);
}

void entry_levels::advance_to(format_level level) {
  if (level > status_->level.load(std::memory_order_relaxed))
    status_->level.store(level);
}

} // namespace queen::actors
