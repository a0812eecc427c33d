#include "actors/tenant_group/encryption_admin.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/tenant_group/audit_events.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

#include <fmt/format.h>

namespace queen::actors {

result<void>
check_member_keys(const std::map<raft::node_id, std::vector<uint32_t>>& keys) {
  for (const auto& [node, accepted] : keys)
    if (accepted.empty())
      return error{errc::encryption_key_missing,
                   fmt::format("node {} has no QUEEN_ENCRYPTION_KEY", node)};
  for (const auto& [owner, own] : keys)
    for (const auto& [node, accepted] : keys)
      if (std::count(accepted.begin(), accepted.end(), own.front()) == 0)
        return error{errc::encryption_key_missing,
                     fmt::format("node {} does not accept key {} of node {}; "
                                 "give all nodes the same QUEEN_ENCRYPTION_KEY",
                                 node, persistence::key_id_text(own.front()),
                                 owner)};
  return {};
}

result<void> encryption_admin::check_members() const {
  std::map<raft::node_id, std::vector<uint32_t>> keys;
  if (context_->formats)
    keys = TRY(context_->formats->keys_of_peers(context_->group));
  const auto& own = context_->store->payload_key;
  keys[context_->self] = own ? own->ids() : std::vector<uint32_t>{};
  return check_member_keys(keys);
}

void encryption_admin::enable(const domain::enable_encryption& command,
                              domain::reply_to client) {
  domain::format_reply reply{{{context_->group, context_->level()}}};
  if (proposed_ || stored_rewrite_progress(*context_->store))
    return log_.reply_after_barrier(std::move(client), std::move(reply));
  if (const auto ready = check_members(); !ready)
    return log_.reply_after_barrier(std::move(client), ready.reason());
  proposed_ = true;
  log_.append({own_key_proof(*context_), domain::encrypt_all{},
               log_.record(command.tenant, to_audit_event(command))},
              std::move(client), std::move(reply));
}

bool admit_auto_ack(const persistence::store& store, const domain::pop& pop,
                    domain::reply_to& client) {
  const auto& keys = store.payload_key;
  if (!pop.auto_ack || !keys)
    return true;
  if (const auto progress = pop.state_namespace.empty()
                              ? std::nullopt
                              : stored_rewrite_progress(store))
    for (const auto id : progress->old_keys)
      if (!keys->has(id)) {
        client(error{
          errc::internal,
          fmt::format("the leader may be unable to decrypt the state; "
                      "add the key with id {} to QUEEN_ENCRYPTION_KEY_ACCEPTED",
                      persistence::key_id_text(id))});
        return false;
      }
  client = on_reply([keys, inner = client](domain::reply reply) {
    auto decrypted = domain::with_decrypted_payloads(reply, keys);
    inner(
      std::move(decrypted && !decrypted->failed ? decrypted->response : reply));
  });
  return true;
}

} // namespace queen::actors
