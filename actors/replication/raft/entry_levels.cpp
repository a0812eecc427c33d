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

void entry_levels::begin_term(const raft::replicated_log& log) {
  logged_ = status_->level.load();
  for (auto index = log.delivered() + 1;
       index <= log.last_index() && logged_ < newest_level; ++index)
    logged_ = std::max(logged_, level_of(log.entries().at(index)));
}

format_level entry_levels::current() const {
  return std::max(logged_, status_->level.load(std::memory_order_relaxed));
}

std::shared_ptr<const std::string>
entry_levels::encode_first_raise(format_level level, environment& env) {
  domain::log_entry entry;
  if (group_ == 0 && current() == first_level)
    entry.effects.emplace_back(domain::name_cluster{env.new_uuid()});
  entry.level = logged_ = level;
  return std::make_shared<const std::string>(
    domain::encode_with_offset(entry, 0));
}

result<std::shared_ptr<const std::string>>
entry_levels::encode(domain::log_entry& entry, environment& env) {
  const auto level = current();
  if (entry.level > level && formats_)
    TRY(formats_->check_members(group_, entry.level));
  entry.level = std::max(level, entry.level);
  if (entry.level < newest_level && domain::level_needed(entry) > entry.level)
    return error{errc::internal, "an entry needs a higher format level"};
  const auto offset_us =
    entry.stamp == 0 ? 0 : clock_offset_.measure(*status_, env);
  return std::make_shared<const std::string>(
    domain::encode_with_offset(entry, offset_us));
}

void entry_levels::advance_to(format_level level) {
  if (level > status_->level.load(std::memory_order_relaxed))
    status_->level.store(level);
}

} // namespace queen::actors
