// Encrypts payloads at rest. Ciphertext starts with a byte that no JSON text
// starts with, so it can be stored wherever a payload is. It has two formats:
//
//   unnamed, AES-256-GCM:  0x01  nonce (12)  ciphertext  tag (16)
//   named, XAES-256-GCM:   0x02  key id (4)  nonce (24)  ciphertext  tag (16)
//
// The first is only read; releases before 0.8.0 wrote it. XAES-256-GCM
// (c2sp.org/XAES-256-GCM) derives a key from half of the nonce, which makes
// random nonces safe for 2^80 messages. Immutable and thread-safe.

#pragma once

#include "config/error.hpp"

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::persistence {

/// A node's own key, together with the others that it accepts.
class payload_key {
public:
  using nonce = std::array<uint8_t, 24>; // must be random
  /// The first bytes of a hash of the key.
  using key_id = uint32_t;

  /// Each key is 32 bytes, as hex or base64. Errors: bad_setting.
  static result<std::shared_ptr<const payload_key>>
  parse(std::string_view text, const std::vector<std::string>& accepted = {});

  key_id id() const { return keys_.front().id; }
  /// `id()` comes first.
  std::vector<key_id> ids() const;
  bool has(key_id id) const { return find(id) != nullptr; }

  /// Requires `has(with)`.
  std::string encrypt(std::string_view plain, const nonce& unique,
                      key_id with) const;
  std::string encrypt(std::string_view plain, const nonce& unique) const {
    return encrypt(plain, unique, id());
  }
  /// Empty if the payload is corrupt or its key is not among these.
  std::optional<std::string> decrypt(std::string_view encrypted) const;
  /// The key that the ciphertext names, or else the one that decrypts it.
  std::optional<key_id> key_of(std::string_view encrypted) const;

  static bool is_encrypted(std::string_view payload) {
    return payload.starts_with(unnamed_mark) || is_named(payload);
  }
  static bool is_named(std::string_view payload) {
    return payload.starts_with(named_mark);
  }
  /// The key that named ciphertext names; empty for anything else.
  static std::optional<key_id> named_key(std::string_view payload);
  /// The size of a payload that is plaintext or named ciphertext, once
  /// decrypted.
  static size_t plaintext_size(std::string_view payload);

private:
  static constexpr char unnamed_mark = '\x01', named_mark = '\x02';
  struct entry {
    key_id id = 0;
    std::array<uint8_t, 32> bytes{};
  };
  const entry* find(key_id id) const;

  std::vector<entry> keys_;
};
using payload_key_ptr = std::shared_ptr<const payload_key>;

/// Eight hex digits.
std::string key_id_text(payload_key::key_id id);

/// Checks that `key`, which may be null, decrypts `proof`. Errors: bad_setting.
result<void> check_key(const payload_key_ptr& key, std::string_view proof);

/// The payload as it was pushed, encrypted or not; empty if `key` cannot
/// decrypt it.
std::optional<std::string> plaintext_of(const payload_key_ptr& key,
                                        std::string_view payload);

} // namespace queen::persistence
