// Payloads on disk, under AES-256-GCM. A sealed one begins with a byte that no
// JSON text begins with, so that it can stand wherever a payload stands:
//
//   mark (1)  nonce (12)  ciphertext  tag (16)

#pragma once

#include "config/error.hpp"

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace queen::persistence {

class payload_key {
public:
  using nonce = std::array<uint8_t, 12>; // never the same twice

  /// 32 bytes, as hex or base64. Errors: bad_setting.
  static result<std::shared_ptr<const payload_key>>
  parse(std::string_view text);

  std::string seal(std::string_view plain, const nonce& once) const;
  /// None: sealed by another key, or damaged.
  std::optional<std::string> open(std::string_view sealed) const;

  static bool is_sealed(std::string_view payload) {
    return !payload.empty() && payload.front() == mark;
  }

private:
  static constexpr char mark = '\x01';
  std::array<uint8_t, 32> bytes_{};
};
using payload_key_ptr = std::shared_ptr<const payload_key>;

/// Whether `key`, which may be null, is the one that sealed `proof`. Errors:
/// bad_setting.
result<void> check_key(const payload_key_ptr& key, std::string_view proof);

/// As it was pushed, sealed or not; none: it cannot be read here.
std::optional<std::string> opened(const payload_key_ptr& key,
                                  std::string_view payload);

} // namespace queen::persistence
