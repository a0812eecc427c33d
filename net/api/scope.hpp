// Applies a token's scope to names, for the handlers of routes with
// `scope_rule::handler` and for the gateway's check of commands.

#pragma once

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/rows.hpp"
#include "net/api/request_context.hpp"
#include "persistence/store/store.hpp"

namespace queen::net {

inline domain::token_scope scope_of(const request_context& request) {
  return request.principal ? request.principal->scope : domain::token_scope{};
}

/// Whether the caller may not make a change that loses or exposes messages.
inline bool lacks_admin_role(const request_context& request) {
  return request.level >= feature::closed_by_default && request.principal &&
         !permits(request.principal->roles, access_level::admin);
}

// Errors: scope_denied.
result<void> require_queue(const domain::token_scope& scope,
                           std::string_view name);
result<void> require_group(const domain::token_scope& scope,
                           std::string_view name);
result<void> require_namespace(const domain::token_scope& scope,
                               std::string_view name);
/// Checks the names that a list is filtered by, where they are given.
result<void> require_filter(const domain::token_scope& scope,
                            const std::optional<std::string>& queue,
                            const std::optional<std::string>& group);

/// The error for an id that leads outside the scope. It does not reveal the
/// name behind the id.
error id_outside_scope(std::string_view kind);

/// A copy of a dead letter names the consumer group that it was replayed for.
/// These empty that name if it is outside the scope.
void hide_replay_group(const domain::token_scope& scope,
                       std::string& encoded_origin);
void hide_replay_group(const domain::token_scope& scope,
                       domain::message_view& message);

/// Empty if the tenant has no such partition.
std::optional<std::string> queue_of_partition(const persistence::store& store,
                                              const domain::uuid& tenant,
                                              domain::partition_id partition);

/// The tenant's queues that the scope allows, ordered by name.
std::vector<domain::queue_record>
queues_in_scope(const persistence::store& store, const domain::uuid& tenant,
                const domain::token_scope& scope);

} // namespace queen::net
