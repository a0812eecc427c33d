// Counts the stored payloads of each encryption key.

#pragma once

#include "persistence/store/store.hpp"

#include <map>

namespace queen::actors::queries {

struct key_usage {
  struct counts {
    uint64_t messages = 0, dead_letters = 0, timers = 0;
    uint64_t values = 0, replies = 0, traces = 0;
    uint64_t texts = 0;         // headers and error texts
    uint64_t active_groups = 0; // Raft groups whose active key it is

    bool any() const {
      return messages + dead_letters + timers + values + replies + traces +
               texts + active_groups >
             0;
    }
  };
  std::map<persistence::payload_key::key_id, counts> keys;
  /// Ciphertext that names no key and that no configured key decrypts.
  counts unidentified;
  /// Without locks and audit events, which are never encrypted. Texts count
  /// only while new ones are encrypted.
  counts plaintext;
};

/// Adds one Raft group's store to `usage`. Reads every payload, from one
/// consistent view, so it belongs on the read executor. Errors: damaged.
result<void> count_key_usage(const persistence::store& store, key_usage& usage);

} // namespace queen::actors::queries
