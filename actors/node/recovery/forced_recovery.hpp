// QUEEN_RAFT_RECOVER: the operator declares that the data of the listed members
// is all that remains. That forks the history, so the cluster takes a new
// identity, and former members that return with their data are foreign to it.
//
// One write of the FORMAT file commits the new identity. Every later boot makes
// the store agree with it, so a crash in between does no harm.

#pragma once

#include "actors/node/recovery/log_recovery.hpp"

namespace queen::actors {

/// A store that is being rebuilt from the log has lost its due gaps, so after
/// any forced recovery it owes them again. Call before `force_recovery`, which
/// replaces the identity that they are for.
result<void> restore_due_gaps(const persistence::directory_format& format,
                              const std::vector<opened_store>& stores,
                              const std::vector<raft::restored>& groups);

/// The FORMAT file gets the cluster's id some time after group 0 does. This
/// closes that gap, so that all survivors derive their new identity from the
/// same one.
result<void> record_known_identity(persistence::directory_format& format,
                                   const persistence::store& store,
                                   const raft::restored& core);

/// Fails if the setting is left over from a finished recovery, and the members
/// or the forced members have changed since. Applying it again would split the
/// cluster. `stored` is the encoded membership in the group's store.
result<void> check_not_left_over(const raft::members& forced,
                                 const persistence::directory_format& format,
                                 uint32_t group, const raft::restored& core,
                                 std::optional<std::string> stored);

/// Makes the groups' logs authoritative for `members`, and records their due
/// gaps and the new identity. Repeating the start with the same members keeps
/// that identity, and gives no authority to a log whose recovery has finished.
result<void> force_recovery(const raft::members& members,
                            const node_parts& parts,
                            persistence::directory_format& format,
                            const std::vector<opened_store>& stores,
                            std::vector<raft::restored>& groups);

/// For a group without a leader whose recovery had finished when this node
/// started with the setting. Fails if the operator probably meant a new one.
result<void>
check_needs_no_second_recovery(const std::vector<raft::data_status>& voters);

/// Whether the node has recovered as the sole member, and has not started
/// without the setting since.
bool is_recovered_alone(const persistence::directory_format& format);

/// A start without the setting: the next one with it is another recovery.
result<void> end_forced_recovery(persistence::directory_format& format);

/// Makes the node foreign to the recovered cluster again. It must stop then.
result<void> undo_forced_recovery(persistence::directory_format& format,
                                  const std::string& former_identity);

/// Makes the stores agree with the identity that a forced recovery recorded, if
/// any: group 0 gets it, and the due gaps of other identities are erased.
result<void>
adopt_recovered_identity(const persistence::directory_format& format,
                         const std::vector<opened_store>& stores,
                         std::vector<raft::restored>& groups);

} // namespace queen::actors
