#include "net/api/scope.hpp"

#include "actors/domain/replay_origin.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/query/positions.hpp"
#include "config/ensure.hpp"

#include <fmt/format.h>

namespace queen::net {

static result<void> require_name(bool allowed, std::string_view kind,
                                 std::string_view name) {
  if (allowed)
    return {};
  return error{
    errc::scope_denied,
    fmt::format("{} \"{}\" is outside the token's scope", kind, name)};
}

result<void> require_queue(const domain::token_scope& scope,
                           std::string_view name) {
  return require_name(scope.allows_queue(name), "queue", name);
}

result<void> require_group(const domain::token_scope& scope,
                           std::string_view name) {
  return require_name(scope.allows_group(name), "consumer group", name);
}

result<void> require_namespace(const domain::token_scope& scope,
                               std::string_view name) {
  return require_name(scope.allows_namespace(name), "KV namespace", name);
}

result<void> require_filter(const domain::token_scope& scope,
                            const std::optional<std::string>& queue,
                            const std::optional<std::string>& group) {
  if (queue)
    TRY(require_queue(scope, *queue));
  return group ? require_group(scope, *group) : result<void>{};
}

error id_outside_scope(std::string_view kind) {
  return {
    errc::scope_denied,
    fmt::format(
      "the {} belongs to a queue or consumer group outside the token's scope",
      kind)};
}

static std::optional<std::string> queue_name_of(const persistence::store& store,
                                                const domain::uuid& tenant,
                                                domain::queue_id queue) {
  auto address = domain::read_row<domain::queue_address>(
    store, domain::key::queue_by_id(queue));
  if (!address || address->tenant != tenant)
    return std::nullopt;
  return std::move(address->name);
}

void hide_replay_group(const domain::token_scope& scope,
                       std::string& encoded_origin) {
  if (encoded_origin.empty() || !scope.limits_groups())
    return;
  auto origin = domain::decode_replay_origin(encoded_origin);
  ENSURE(origin); // only the broker writes it, and its row has a checksum
  if (scope.allows_group(origin->group))
    return;
  origin->group.clear();
  encoded_origin = encode(*origin);
}

void hide_replay_group(const domain::token_scope& scope,
                       domain::message_view& message) {
  if (message.replay_of.empty() || !scope.limits_groups())
    return;
  struct buffers {
    std::string origin;
    std::shared_ptr<const void> other_fields;
  };
  auto owner = std::make_shared<buffers>(
    buffers{std::string{message.replay_of}, std::move(message.owner)});
  hide_replay_group(scope, owner->origin);
  message.replay_of = owner->origin;
  message.owner = std::move(owner);
}

std::optional<std::string> queue_of_partition(const persistence::store& store,
                                              const domain::uuid& tenant,
                                              domain::partition_id partition) {
  const auto queue =
    domain::read_row<uint64_t>(store, domain::key::owner(partition));
  return queue ? queue_name_of(store, tenant, *queue) : std::nullopt;
}

std::vector<domain::queue_record>
queues_in_scope(const persistence::store& store, const domain::uuid& tenant,
                const domain::token_scope& scope) {
  auto queues = actors::queries::queues_of(store, tenant);
  std::erase_if(
    queues, [&](const auto& queue) { return !scope.allows_queue(queue.name); });
  return queues;
}

} // namespace queen::net
