#include "actors/group/format_agreement.hpp"

#include "actors/domain/field_codec.hpp"

namespace queen::actors {

template <class Codec>
void describe(Codec& field, announcement& x) {
  field(x.reads);
  field(x.holds);
  field(x.cluster);
  field(x.version);
}

template <class Codec>
void describe(Codec& field, clock_report& x) {
  field(x.boot_id);
  field(x.steady_us);
  field(x.wall_us);
  field(x.ahead_us);
}

std::string encode(const announcement& what) {
  domain::field_writer out;
  out(what);
  if (what.clocks.boot_id != 0)
    out(what.clocks);
  return out.done();
}

announcement decode_announcement(std::string_view bytes) {
  domain::field_reader in{bytes};
  announcement out;
  in(out);
  in(out.clocks);
  if (!in.good())
    out.clocks = {};
  out.reads = std::max<uint32_t>(out.reads, first_level);
  return out;
}

announcement format_agreement::mine() const {
  std::lock_guard lock{mutex_};
  return told_.at(self_);
}

void format_agreement::name_cluster(const domain::uuid& id) {
  std::lock_guard lock{mutex_};
  told_.at(self_).cluster = id;
}

void format_agreement::heard(raft::node_id from, announcement what) {
  std::lock_guard lock{mutex_};
  if (from != self_)
    told_[from] = std::move(what);
  outdated_.erase(from);
}

void format_agreement::reconnected(raft::node_id node) {
  std::lock_guard lock{mutex_};
  if (node != self_)
    outdated_.insert(node);
}

bool format_agreement::is_known(raft::node_id node) const {
  return told_.contains(node) && !outdated_.contains(node);
}

void format_agreement::know(uint32_t group, const raft::members& all) {
  std::lock_guard lock{mutex_};
  members_[group] = all;
}

result<void> format_agreement::check(raft::node_id node,
                                     format_level level) const {
  if (level <= first_level)
    return {};
  auto refusal = [&](errc code, const std::string& reason) {
    return error{code, "this needs format level " + std::to_string(level) +
                         ", and node " + std::to_string(node) + reason};
  };
  if (!is_known(node))
    return refusal(errc::timeout, " has not said yet what it reads");
  if (auto reads = told_.at(node).reads; reads < level)
    return refusal(errc::cluster_version,
                   " reads up to level " + std::to_string(reads));
  return {};
}

result<void> format_agreement::read_by(raft::node_id node,
                                       format_level level) const {
  std::lock_guard lock{mutex_};
  return check(node, level);
}

result<void> format_agreement::read_by_members(uint32_t group,
                                               format_level level) const {
  std::lock_guard lock{mutex_};
  if (auto here = check(self_, level); !here)
    return here;
  // A definite refusal comes before a member whose level is unknown.
  result<void> unknown;
  if (auto members = members_.find(group); members != members_.end())
    for (auto& [id, member] : members->second) {
      if (auto there = check(id, level); !there && is_known(id))
        return there;
      else if (!there && unknown)
        unknown = there;
    }
  for (auto& [id, told] : told_)
    if (told.holds != 0 && told.holds < level)
      return error{errc::cluster_version,
                   "this needs format level " + std::to_string(level) +
                     ", and QUEEN_FORMAT_HOLD of node " + std::to_string(id) +
                     " holds the cluster at level " +
                     std::to_string(told.holds)};
  return unknown;
}

std::optional<format_level>
format_agreement::common_level(const raft::members& all) const {
  std::lock_guard lock{mutex_};
  auto level = told_.at(self_).reads;
  for (auto& [id, member] : all) {
    if (!is_known(id))
      return std::nullopt;
    level = std::min(level, told_.at(id).reads);
  }
  for (auto& [id, announced] : told_)
    if (announced.holds != 0)
      level = std::min(level, announced.holds);
  return static_cast<format_level>(level);
}

} // namespace queen::actors
