#include "actors/protocol/payload_encryption.hpp"

#include "actors/domain/rows.hpp"

namespace queen::actors {

using persistence::payload_key;

namespace {

/// The active key, if it is not this node's own but one that it accepts.
std::optional<payload_key::key_id>
other_active_key(const group_context& context) {
  const auto& keys = *context.store->payload_key;
  if (keys.ids().size() == 1)
    return std::nullopt;
  const auto proof = stored_key_proof(*context.store);
  const auto active = proof ? keys.key_of(*proof) : std::nullopt;
  return active && *active != keys.id() && keys.has(*active) ? active
                                                             : std::nullopt;
}

bool may_use_own_key(const group_context& context) {
  return !context.formats || context.formats->peers_accept_key(
                               context.group, context.store->payload_key->id());
}

payload_key::key_id choose_key(const group_context& context) {
  const auto active = other_active_key(context);
  return active && !may_use_own_key(context) ? *active
                                             : context.store->payload_key->id();
}

std::string encrypt_with(payload_key::key_id key, std::string_view plain,
                         const group_context& context) {
  payload_key::nonce unique{};
  context.env->secure_random(unique);
  return context.store->payload_key->encrypt(plain, unique, key);
}

} // namespace

std::optional<std::string> stored_key_proof(const persistence::store& store) {
  return store.get(domain::key::meta("payload_key"));
}

result<void> verify_key_proof(const persistence::store& store) {
  const auto proof = stored_key_proof(store);
  return proof ? persistence::check_key(store.payload_key, *proof)
               : result<void>{};
}

std::string encrypt_text(std::string_view plain, const group_context& context) {
  return encrypt_with(choose_key(context), plain, context);
}

result<void> encrypt_payloads(std::vector<domain::effect>& effects,
                              const group_context& context) {
  const auto& keys = context.store->payload_key;
  if (!keys)
    return error{errc::internal, "the queue is encrypted, and this node has no "
                                 "QUEEN_ENCRYPTION_KEY"};
  const auto key = choose_key(context);
  auto encrypt = [&](domain::slice& payload) {
    if (!payload_key::is_encrypted(payload.view)) {
      payload = domain::slice::own(encrypt_with(key, payload.view, context));
    } else if (keys->key_of(payload.view) != key) {
      // A copy, such as the message of a timer, should not keep an old key in
      // use.
      if (const auto plain = keys->decrypt(payload.view))
        payload = domain::slice::own(encrypt_with(key, *plain, context));
    }
  };
  for (auto& effect : effects) {
    if (auto added = std::get_if<domain::append>(&effect))
      for (auto& message : added->messages)
        encrypt(message.payload);
    else if (auto timer = std::get_if<domain::put_timer>(&effect))
      encrypt(timer->timer.payload);
  }
  return {};
}

domain::check_payload_key own_key_proof(const group_context& context) {
  return {encrypt_with(context.store->payload_key->id(), "queen", context)};
}

std::optional<domain::log_entry> key_rotation(const group_context& context) {
  const auto& keys = context.store->payload_key;
  if (!keys || !other_active_key(context) || !may_use_own_key(context))
    return std::nullopt;
  domain::log_entry entry;
  entry.stamp = context.now();
  entry.effects.emplace_back(own_key_proof(context));
  return entry;
}

} // namespace queen::actors
