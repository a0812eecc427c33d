// Tells a missing encryption key from other `internal` errors. It has no code
// of its own, because released clients know it by that one.

#pragma once

#include "config/error.hpp"

namespace queen::domain {

inline constexpr std::string_view cannot_decrypt =
  "this node cannot decrypt the payloads: QUEEN_ENCRYPTION_KEY is missing or "
  "wrong";

inline bool is_decryption_error(const error& failure) {
  return failure.code == errc::internal &&
         failure.detail.starts_with(cannot_decrypt);
}

} // namespace queen::domain
