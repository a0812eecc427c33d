#include "actors/tenant_group/group_quota.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

bool group_quota::admit(const domain::uuid& tenant, const std::string& source,
                        const std::string& group) {
  if (group == domain::queue_mode_group ||
      store_.get(domain::key::group(tenant, source, group)))
    return true;
  constexpr size_t sources_max = 4096;
  if (counts_.size() >= sources_max)
    counts_.clear();
  const auto [position, is_new] =
    counts_.try_emplace(domain::key::groups_of(tenant, source));
  auto& count = position->second;
  if (is_new || (count.groups >= limit_ && count.generation != generation_)) {
    count = {0, generation_};
    for (auto rows = domain::scan_prefix(store_, position->first);
         rows->valid() && count.groups < limit_; rows->next())
      ++count.groups;
  }
  if (count.groups >= limit_)
    return false;
  ++count.groups;
  return true;
}

} // namespace queen::actors
