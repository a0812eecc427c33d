#include "actors/protocol/state_encryption.hpp"

#include "actors/domain/feature_levels.hpp"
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

/// A payload, value or stored reply.
struct covered_field {
  domain::slice& bytes;
  bool is_reply = false;

  std::string_view stored() const { return bytes.view; }
  /// Empty if it is plaintext.
  std::string_view ciphertext() const {
    if (is_reply)
      return domain::reply_ciphertext(bytes.view);
    return payload_key::is_encrypted(bytes.view) ? bytes.view
                                                 : std::string_view{};
  }
  void replace(std::string encrypted) const {
    if (is_reply)
      encrypted.insert(0, 1, domain::encrypted_reply_mark);
    bytes = domain::slice::own(std::move(encrypted));
  }
};

/// Headers or an error text, with the same interface.
struct covered_text {
  std::string& text;
  bool is_error = false;

  std::string_view stored() const { return text; }
  std::string_view ciphertext() const {
    if (is_error)
      return domain::error_ciphertext(text);
    return payload_key::is_encrypted(text) ? stored() : std::string_view{};
  }
  void replace(std::string encrypted) const {
    if (is_error)
      encrypted.insert(0, 1, domain::encrypted_error_mark);
    text = std::move(encrypted);
  }
};

/// An empty text means "none", and stays empty.
template <class Visitor>
void for_each_covered_text(domain::effect& effect, Visitor& visit) {
  const auto visit_text = [&](const covered_text& field) {
    if (!field.text.empty())
      visit(field);
  };
  const auto visit_timer = [&](domain::timer_record& timer) {
    visit_text({timer.headers});
    visit_text({timer.last_error, true});
  };
  if (auto* added = std::get_if<domain::append>(&effect)) {
    for (auto& message : added->messages)
      visit_text({message.headers});
  } else if (auto* put = std::get_if<domain::put_cursor>(&effect)) {
    visit_text({put->cursor.last_error, true});
    if (put->cursor.end)
      visit_text({put->cursor.end->error, true});
  } else if (auto* letter = std::get_if<domain::file_dead_letter>(&effect)) {
    visit_text({letter->error, true});
  } else if (auto* set = std::get_if<domain::put_timer>(&effect)) {
    visit_timer(set->timer);
  } else if (auto* dead =
               std::get_if<domain::file_timer_dead_letter>(&effect)) {
    visit_timer(dead->timer);
  }
}

template <class Visitor>
void for_each_covered_field(domain::effect& effect, Visitor& visit) {
  if (auto* added = std::get_if<domain::append>(&effect)) {
    for (auto& message : added->messages)
      visit(covered_field{message.payload});
  } else if (auto* put = std::get_if<domain::put_kv>(&effect)) {
    if (is_encrypted_namespace(put->ns))
      visit(covered_field{put->value});
  } else if (auto* outcome = std::get_if<domain::put_outcome>(&effect)) {
    visit(covered_field{outcome->encoded_reply, true});
  } else if (auto* set = std::get_if<domain::put_timer>(&effect)) {
    visit(covered_field{set->timer.payload});
  } else if (auto* dead =
               std::get_if<domain::file_timer_dead_letter>(&effect)) {
    visit(covered_field{dead->timer.payload});
  } else if (auto* trace = std::get_if<domain::put_trace>(&effect)) {
    visit(covered_field{trace->record.data});
  } else if (auto* rewrite = std::get_if<domain::rewrite_values>(&effect)) {
    for (auto& rewritten : rewrite->values)
      visit(covered_field{rewritten.value});
  }
}

/// Visits the fields that are plaintext, or under another key than `active`.
template <class Visitor>
void for_each_outdated_field(domain::log_entry& entry, format_level level,
                             payload_key::key_id active, Visitor visit) {
  const auto filter = [&](const auto& field) {
    if (payload_key::named_key(field.ciphertext()) != active)
      visit(field);
  };
  for (auto& effect : entry.effects) {
    for_each_covered_field(effect, filter);
    if (level >= feature::encrypted_texts)
      for_each_covered_text(effect, filter);
  }
}

void encrypt_fields(domain::log_entry& entry, format_level level,
                    const payload_key& keys, payload_key::key_id active,
                    environment& env) {
  // The fields of an entry share the half of the nonce from which the key is
  // derived. The other half is random for each, which is safe for 2^32 fields.
  payload_key::nonce unique{};
  std::span<uint8_t> fresh{unique};
  for_each_outdated_field(entry, level, active, [&](const auto& field) {
    std::optional<std::string> decrypted;
    if (const auto old = field.ciphertext(); !old.empty()) {
      decrypted = keys.decrypt(old);
      // A copy, such as a timer's message, is readable once its key is back.
      if (!decrypted)
        return;
    }
    env.secure_random(fresh);
    fresh = fresh.last(unique.size() / 2);
    field.replace(
      keys.encrypt(decrypted ? std::string_view{*decrypted} : field.stored(),
                   unique, active));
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
    encrypt_fields(entry, context.level(), *keys, *active, *context.env);
}

void encryption_gate::pass(uint64_t epoch, format_level level,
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
  for_each_outdated_field(*entry, level, *active,
                          [&](const auto&) { is_outdated = true; });
  if (!is_outdated)
    return;
  entry = std::make_shared<domain::log_entry>(*entry);
  encrypt_fields(*entry, level, *keys_, *active, env_);
}

} // namespace queen::actors
