// Commands that change the membership, the format level and encryption.

#pragma once

#include "actors/domain/ids.hpp"

#include <string>
#include <vector>

namespace queen::domain {

/// A change of a Raft group's membership. It is sent to every group of the
/// cluster.
enum class members_change : uint8_t {
  none, // only list the members
  add_learner,
  promote, // learners to voters
  set_voters,
  remove
};
struct change_members {
  uuid tenant; // unused
  members_change kind = members_change::none;
  std::vector<uint64_t> ids;
  std::string raft, http; // of a new learner, host:port
  std::string principal;
};
template <class Codec>
void describe(Codec& field, change_members& x) {
  field(x.tenant);
  field.choice(x.kind, members_change::remove);
  field(x.ids);
  field(x.raft);
  field(x.http);
  field.since(5, x.principal);
}

struct member_view {
  uint64_t id = 0;
  bool voter = false;
  std::string raft, http;
  bool recently_active = false; // responded to the leader recently
  uint64_t match = 0;           // highest index that matches the leader's log
  uint64_t behind = 0;          // entries that it lacks
};
template <class Codec>
void describe(Codec& field, member_view& x) {
  field(x.id);
  field(x.voter);
  field(x.raft);
  field(x.http);
  field(x.recently_active);
  field(x.match);
  field(x.behind);
}

struct group_members {
  uint32_t group = 0;
  uint64_t leader = 0, term = 0;
  std::vector<member_view> members;
};
template <class Codec>
void describe(Codec& field, group_members& x) {
  field(x.group);
  field(x.leader);
  field(x.term);
  field(x.members);
}

struct members_reply {
  std::vector<group_members> groups; // the gateway merges those of all groups
};
template <class Codec>
void describe(Codec& field, members_reply& x) {
  field(x.groups);
}

/// Raises the Raft group's format level. It is sent to every group of the
/// cluster; level 0 keeps the level, and appends an empty entry.
struct raise_format {
  uuid tenant; // unused
  uint32_t level = 0;
};
template <class Codec>
void describe(Codec& field, raise_format& x) {
  field(x.tenant);
  field(x.level);
}

/// Encrypts all later writes, irreversibly. It is sent to every group of the
/// cluster, and gets a `format_reply`.
struct enable_encryption {
  uuid tenant; // of the audit event
  std::string principal;
};
template <class Codec>
void describe(Codec& field, enable_encryption& x) {
  field(x.tenant);
  field(x.principal);
}

struct group_format {
  uint32_t group = 0;
  uint32_t level = 0;
};
template <class Codec>
void describe(Codec& field, group_format& x) {
  field(x.group);
  field(x.level);
}

struct format_reply {
  std::vector<group_format> groups; // the gateway merges those of all groups
};
template <class Codec>
void describe(Codec& field, format_reply& x) {
  field(x.groups);
}

} // namespace queen::domain
