#include "tests/sim/encryption_check.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"

namespace queen::sim {

using persistence::payload_key;

persistence::payload_key_ptr make_keys(std::string_view names) {
  std::vector<std::string> keys;
  for (const char name : names)
    keys.emplace_back(64, name);
  return *payload_key::parse(keys.front(), keys);
}

std::string decrypted(std::string_view stored) {
  static const auto keys = make_keys("ab");
  return persistence::plaintext_of(keys, stored).value();
}

encryption_check::encryption_check(const persistence::store& replica,
                                   const domain::log_entry& entry)
  : replica_(replica), entry_(entry) {
  for (const auto& effect : entry.effects)
    if (const auto* rewrite = std::get_if<domain::rewrite_values>(&effect)) {
      rewrites_ = true;
      for (const auto& value : rewrite->values)
        rows_before_rewrite_[value.row_key] = decrypted_row(value.row_key);
    }
}

std::optional<domain::kv_row>
encryption_check::decrypted_row(const std::string& row_key) const {
  auto row = domain::read_row<domain::kv_row>(replica_, row_key);
  if (row)
    row->value = decrypted(row->value);
  return row;
}

static bool has_plain_text(const domain::effect& effect) {
  const auto is_plain_error = [](std::string_view text) {
    return !text.empty() && domain::error_ciphertext(text).empty();
  };
  if (const auto* added = std::get_if<domain::append>(&effect))
    return std::ranges::any_of(added->messages, [](const auto& message) {
      return !message.headers.empty() &&
             !payload_key::is_named(message.headers);
    });
  if (const auto* put = std::get_if<domain::put_cursor>(&effect))
    return is_plain_error(put->cursor.last_error);
  const auto* letter = std::get_if<domain::file_dead_letter>(&effect);
  return letter && is_plain_error(letter->error);
}

// The marker finds plaintext in any effect; the others cover all workloads.
bool encryption_check::logs_plaintext() const {
  bool found = domain::encode(entry_).find(secret_marker) != std::string::npos;
  for (const auto& effect : entry_.effects) {
    if (const auto* added = std::get_if<domain::append>(&effect))
      for (const auto& message : added->messages)
        found |= !payload_key::is_named(message.payload.view);
    if (const auto* set = std::get_if<domain::put_timer>(&effect))
      found |= !payload_key::is_named(set->timer.payload.view);
    if (const auto* stored = std::get_if<domain::put_outcome>(&effect))
      found |= domain::reply_ciphertext(stored->encoded_reply.view).empty();
    found |= entry_.level >= feature::encrypted_texts && has_plain_text(effect);
  }
  return found;
}

bool encryption_check::has_outdated_value() const {
  const auto active =
    payload_key::named_key(actors::stored_key_proof(replica_).value());
  for (auto rows = domain::scan_prefix(replica_, "k"); rows->valid();
       rows->next()) {
    const auto row = domain::stored_row<domain::kv_row>(rows->value());
    if (actors::is_encrypted_row(rows->key()) &&
        payload_key::named_key(row.value) != active)
      return true;
  }
  return false;
}

void encryption_check::add_violations(const actors::applied_entry& applied,
                                      complaints& out) const {
  const auto progress = actors::stored_rewrite_progress(replica_);
  if (!progress)
    return;
  if (logs_plaintext())
    out.emplace_back("has plaintext after the switch");
  if (rewrites_ && !applied.kv.empty())
    out.emplace_back("reports a rewrite to watches");
  for (const auto& [row_key, before] : rows_before_rewrite_) {
    const auto after = decrypted_row(row_key);
    const bool was_swept = before && !after && before->expires_at != 0 &&
                           before->expires_at <= entry_.stamp;
    if (after != before && !was_swept)
      out.emplace_back(before ? "changes a key by rewriting it"
                              : "revives a deleted key");
  }
  if (progress->done && progress->unreadable == 0 && has_outdated_value())
    out.emplace_back("leaves a value that a complete rewrite has missed");
}

} // namespace queen::sim
