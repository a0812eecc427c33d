// Decrypts payloads, KV values and replies for readers. The stored bytes stay
// encrypted (persistence/payload_key.hpp).

#pragma once

#include "actors/domain/replies.hpp"
#include "persistence/payload_key.hpp"

namespace queen::domain {

enum class payload_state : uint8_t {
  plain, // it was never encrypted
  decrypted,
  key_missing // this node does not have the key
};

/// Also decrypts the headers, which are ciphertext only if the payload is.
payload_state decrypt_payload(message_view& message,
                              const persistence::payload_key_ptr& key);
payload_state decrypt_payload(std::string& payload,
                              const persistence::payload_key_ptr& key);

/// The `internal` error for ciphertext that this node cannot decrypt. It names
/// the key's id.
error decryption_error(std::string_view encrypted);

/// Replaces ciphertext by its plaintext. Errors: `decryption_error`.
result<void> decrypt_value(std::string& value,
                           const persistence::payload_key_ptr& key);
result<void> decrypt_values(kv_result& read,
                            const persistence::payload_key_ptr& key);

/// Precedes the ciphertext of a stored reply. An encoded reply starts with its
/// format level, which could be taken for the first byte of ciphertext.
inline constexpr char encrypted_reply_mark = '\0';
/// Empty if the stored reply is plaintext.
inline std::string_view reply_ciphertext(std::string_view stored) {
  return stored.starts_with(encrypted_reply_mark) ? stored.substr(1)
                                                  : std::string_view{};
}
/// Errors: `decryption_error`, and those of `decode_reply`.
result<reply> decode_stored_reply(std::string stored,
                                  const persistence::payload_key_ptr& key);

/// Precedes the ciphertext of an error text, which unlike JSON may start with
/// any character. UTF-8 never has this byte.
inline constexpr char encrypted_error_mark = '\xff';
/// Empty if the stored error text is plaintext.
inline std::string_view error_ciphertext(std::string_view stored) {
  return stored.starts_with(encrypted_error_mark) &&
             persistence::payload_key::is_named(stored.substr(1))
           ? stored.substr(1)
           : std::string_view{};
}
/// Without the key, the text names the missing key instead.
void decrypt_error_text(std::string& text,
                        const persistence::payload_key_ptr& key);

struct decrypted_reply {
  reply response;
  /// A `decryption_error` has replaced the reply, or the pop that follows its
  /// steps. The caller must release the pop's lease.
  bool failed = false;
};
/// A copy of the reply with decrypted payloads, pop state and watched values,
/// or none if it has no ciphertext.
std::optional<decrypted_reply>
with_decrypted_payloads(const reply& response,
                        const persistence::payload_key_ptr& key);

} // namespace queen::domain
