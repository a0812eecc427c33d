#include "actors/node/recovery/repair_plan.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

/// All stores, if the corruption that a read met does not show in any.
std::vector<uint32_t> suspect_stores(const directory_survey& survey) {
  std::vector<uint32_t> all, corrupt;
  for (uint32_t g = 0; g < survey.groups.size(); ++g) {
    all.push_back(g);
    if (survey.groups[g].store_corrupt)
      corrupt.push_back(g);
  }
  return corrupt.empty() ? all : corrupt;
}

bool is_only_voter(const group_survey& group, raft::node_id self,
                   const raft::members& configured) {
  if (!group.members.empty())
    return raft::voters_of(group.members) == std::set{self};
  return group.origin == raft::log_origin::alone && configured.size() == 1;
}

} // namespace

repair_plan plan_repair(const directory_survey& survey, raft::node_id self,
                        const raft::members& configured, bool listens) {
  const bool only_voter =
    std::any_of(survey.groups.begin(), survey.groups.end(), [&](auto& group) {
      return is_only_voter(group, self, configured);
    });
  auto stores = suspect_stores(survey);
  const bool covered =
    survey.log_intact && std::all_of(stores.begin(), stores.end(), [&](auto g) {
      return survey.groups[g].log_covers_store;
    });
  if (only_voter && configured.size() > 1)
    return keep_and_stop{covered};
  if (covered)
    return rebuild_stores{std::move(stores)};
  if (only_voter || !listens)
    return keep_and_stop{};
  return copy_from_peers{};
}

} // namespace queen::actors
