// Names of the meta rows that describe the Raft group itself.

#pragma once

namespace queen::actors {

inline constexpr const char* members_row = "members";
inline constexpr const char* level_row = "level";
inline constexpr const char* cluster_row = "cluster";
/// First KV version of a tenant that has no keys yet; 0 if the row is absent.
inline constexpr const char* versions_from_row = "kv_versions_from";
/// The time of the last restore or forced recovery; 0 in a fork.
inline constexpr const char* restored_at_row = "restored_at";
/// Proof of the encryption key; see check_payload_key.
inline constexpr const char* payload_key_row = "payload_key";
/// A rewrite_progress. It exists once the group encrypts everything.
inline constexpr const char* encrypt_all_row = "encrypt_all";
/// The highest id of a queue at the raise to level 11. Until then, nothing
/// recorded that the default group reads a job queue.
inline constexpr const char* last_old_queue_row = "last_old_queue";
inline constexpr const char* clock_lag_row = "clock_lag";

} // namespace queen::actors
