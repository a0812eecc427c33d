// The audit log: what operators and nodes changed. An event is written in the
// same log entry as the change itself, so neither exists without the other. It
// is stored as a KV row with a TTL, which every format level supports, under a
// tenant id that is derived from the real one and that no request can name.

#pragma once

#include "actors/domain/effects.hpp"

namespace queen::actors::events {

struct event {
  domain::time_us at = 0;
  std::string kind;      // listed in docs/api/operators.md
  std::string principal; // the subject of a token
  std::string queue, group;
  uint64_t node = 0;         // 0: not about a node
  std::string text;          // human-readable
  std::string before, after; // JSON objects, or empty
};

/// Reserved: clients cannot use this namespace.
inline constexpr std::string_view kv_namespace = "!events";
/// Likewise, for the marks of disturbed_runs.hpp.
inline constexpr std::string_view disturbed_namespace = "!disturbed-runs";
/// Likewise, for those of dedup_marks.hpp.
inline constexpr std::string_view dedup_namespace = "!dedup";

/// Formats a count: `1 dead letter`, `1,164 dead letters`.
std::string pluralize(uint64_t number, std::string_view noun);

/// The tenant id under which the events of `tenant` are stored.
domain::uuid storage_tenant(const domain::uuid& tenant);
bool is_storage_tenant(const domain::uuid& tenant);

/// Encodes an event as an operation that a transaction writes atomically with
/// its other changes. Writing the same `id` and time again replaces the event.
domain::kv_op to_kv_op(const event& recorded, const domain::uuid& id);
/// Also true for a dedup mark, which a transaction writes in the same way.
bool is_event(const domain::kv_op& op);

/// Converts such an operation to its effect in the log. `retention_us` applies
/// unless it has a TTL.
domain::put_kv to_effect(const domain::kv_op& op, const domain::uuid& tenant,
                         domain::time_us now, domain::time_us retention_us);

/// Keys sort by time. Returns the smallest key of an event at `at`.
std::string first_key_at(domain::time_us at);
/// Returns nothing if the row is not an event.
std::optional<event> read(std::string_view key, std::string_view value);
/// The principal of the event among the effects; empty if there is none.
std::string principal_in(const std::vector<domain::effect>& effects);

} // namespace queen::actors::events
