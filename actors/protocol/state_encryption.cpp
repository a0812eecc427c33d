#include "actors/protocol/state_encryption.hpp"

#include "actors/domain/lock_namespace.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/deleted_declarations.hpp"
#include "actors/protocol/events.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "config/ensure.hpp"

namespace queen::actors {

using persistence::payload_key;

namespace {

struct covered_field {
  domain::slice& bytes;
  bool is_reply = false;

  /// Empty if it is plaintext.
  std::string_view ciphertext() const {
    if (is_reply)
      return domain::reply_ciphertext(bytes.view);
    return payload_key::is_encrypted(bytes.view) ? bytes.view
                                                 : std::string_view{};
  }
};

template <class Visitor>
void for_each_covered_field(domain::effect& effect, Visitor& visit) {
  if (auto* added = std::get_if<domain::append>(&effect)) {
    for (auto& message : added->messages)
      visit({message.payload});
  } else if (auto* put = std::get_if<domain::put_kv>(&effect)) {
    if (is_encrypted_namespace(put->ns))
      visit({put->value});
  } else if (auto* outcome = std::get_if<domain::put_outcome>(&effect)) {
    visit({outcome->encoded_reply, true});
  } else if (auto* set = std::get_if<domain::put_timer>(&effect)) {
    visit({set->timer.payload});
  } else if (auto* dead =
               std::get_if<domain::file_timer_dead_letter>(&effect)) {
    visit({dead->timer.payload});
  } else if (auto* trace = std::get_if<domain::put_trace>(&effect)) {
    visit({trace->record.data});
  } else if (auto* rewrite = std::get_if<domain::rewrite_values>(&effect)) {
    for (auto& rewritten : rewrite->values)
      visit({rewritten.value});
  }
}

/// Visits the fields that are plaintext, or under another key than `active`.
template <class Visitor>
void for_each_outdated_field(domain::log_entry& entry,
                             payload_key::key_id active, Visitor visit) {
  const auto filter = [&](const covered_field& field) {
    if (payload_key::named_key(field.ciphertext()) != active)
      visit(field);
  };
  for (auto& effect : entry.effects)
    for_each_covered_field(effect, filter);
}

void encrypt_fields(domain::log_entry& entry, const payload_key& keys,
                    payload_key::key_id active, environment& env) {
  // The fields of an entry share the half of the nonce from which the key is
  // derived. The other half is random for each, which is safe for 2^32 fields.
  payload_key::nonce unique{};
  std::span<uint8_t> fresh{unique};
  for_each_outdated_field(entry, active, [&](const covered_field& field) {
    std::optional<std::string> decrypted;
    if (const auto old = field.ciphertext(); !old.empty()) {
      decrypted = keys.decrypt(old);
      // A copy, such as a timer's message, is readable once its key is back.
      if (!decrypted)
        return;
    }
    env.secure_random(fresh);
    fresh = fresh.last(unique.size() / 2);
    auto encrypted =
      keys.encrypt(decrypted ? std::string_view{*decrypted} : field.bytes.view,
                   unique, active);
    if (field.is_reply)
      encrypted.insert(0, 1, domain::encrypted_reply_mark);
    field.bytes = domain::slice::own(std::move(encrypted));
  });
}

} // namespace

std::optional<domain::rewrite_progress>
stored_rewrite_progress(const persistence::store& store) {
  return domain::read_row<domain::rewrite_progress>(
    store, domain::key::meta(encrypt_all_row));
}

domain::queue_options reported_options(const persistence::store& store,
                                       domain::queue_options options) {
  if (store.payload_key && stored_rewrite_progress(store))
    options.encryption_enabled = true;
  return options;
}

bool is_encrypted_namespace(std::string_view ns) {
  return ns != lock_space && ns != events::kv_namespace &&
         ns != deleted_declarations_namespace &&
         ns != events::disturbed_namespace && ns != events::dedup_namespace;
}

bool is_encrypted_row(std::string_view row_key) {
  domain::uuid tenant;
  std::string ns, key;
  domain::require_key(domain::key::parse_kv(row_key, tenant, ns, key));
  return is_encrypted_namespace(ns);
}

// The applier has verified that this node has the proof's key.
void load_encryption_switch(const group_context& context) {
  const auto& store = *context.store;
  if (!store.payload_key || !stored_rewrite_progress(store))
    return;
  const auto active =
    payload_key::named_key(stored_key_proof(store).value_or(""));
  ENSURE(active.has_value());
  context.status->encryption.turn_on(context.epoch, *active);
}

void encrypt_entry(domain::log_entry& entry, const group_context& context) {
  const auto active = context.status->encryption.key_in(context.epoch);
  const auto& keys = context.store->payload_key;
  // A deposed leader may have loaded the key of its successor.
  if (active && keys->has(*active))
    encrypt_fields(entry, *keys, *active, *context.env);
}

void encryption_gate::pass(uint64_t epoch,
                           std::shared_ptr<domain::log_entry>& entry) {
  if (!keys_)
    return;
  auto active = switch_.key_in(epoch);
  bool is_on = active.has_value();
  std::optional<payload_key::key_id> new_key;
  for (const auto& effect : entry->effects) {
    if (const auto* proof = std::get_if<domain::check_payload_key>(&effect))
      new_key = payload_key::named_key(proof->sealed);
    is_on = is_on || std::holds_alternative<domain::encrypt_all>(effect);
  }
  if (!is_on)
    return;
  if (new_key) {
    active = new_key;
    switch_.turn_on(epoch, *new_key);
  }
  ENSURE(active.has_value());
  bool is_outdated = false;
  for_each_outdated_field(*entry, *active,
                          [&](const covered_field&) { is_outdated = true; });
  if (!is_outdated)
    return;
  entry = std::make_shared<domain::log_entry>(*entry);
  encrypt_fields(*entry, *keys_, *active, env_);
}

} // namespace queen::actors
