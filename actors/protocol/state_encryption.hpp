// After `encrypt_all`, a Raft group's entries hold payloads, KV values, stored
// replies and trace data only as ciphertext under the active key. From
// `feature::encrypted_texts` on, that includes headers and error texts.
//
// The Raft actor enforces this, because only it knows the order of the log.
// Transactions encrypt their own entries, which leaves it little to do.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/protocol/group_context.hpp"

namespace queen::actors {

/// Empty unless the Raft group encrypts everything.
std::optional<domain::rewrite_progress>
stored_rewrite_progress(const persistence::store& store);

/// A queue's options as clients see them: the switch overrides
/// `encryptionEnabled`.
domain::queue_options reported_options(const persistence::store& store,
                                       domain::queue_options options);

/// Locks, audit events and dedup marks stay in plaintext.
bool is_encrypted_namespace(std::string_view ns);
/// The same for the key of a KV row.
bool is_encrypted_row(std::string_view row_key);

/// Sets the switch from the store. Call when a leadership begins.
void load_encryption_switch(const group_context& context);

/// Does nothing while the switch is off. No other thread may have the entry.
void encrypt_entry(domain::log_entry& entry, const group_context& context);

/// Sees a leader's proposals in log order. Use only inside the Raft actor.
class encryption_gate {
public:
  encryption_gate(encryption_switch& state, persistence::payload_key_ptr keys,
                  environment& env)
    : switch_(state), keys_(std::move(keys)), env_(env) {}

  /// Replaces the entry by an encrypted copy if necessary, since participants
  /// may be reading the original. The entry is written at `level` or higher.
  void pass(uint64_t epoch, format_level level,
            std::shared_ptr<domain::log_entry>& entry);

private:
  encryption_switch& switch_;
  persistence::payload_key_ptr keys_;
  environment& env_;
};

} // namespace queen::actors
