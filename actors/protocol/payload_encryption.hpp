// Encrypts payloads before they are written to the log.
//
// A Raft group stores a proof: a known text, encrypted with the group's active
// key. A node that cannot decrypt the proof stops. The leader makes its own key
// the active one only when every member accepts it, so a mistake during a
// rotation never produces payloads that some member cannot read.

#pragma once

#include "actors/protocol/group_context.hpp"

namespace queen::actors {

/// The proof that the store holds; empty if no queue was ever encrypted.
std::optional<std::string> stored_key_proof(const persistence::store& store);

/// Errors: bad_setting if this node cannot decrypt the stored proof. Call it
/// only on a store that has caught up, since the log may contain proofs of keys
/// that were replaced later.
result<void> verify_key_proof(const persistence::store& store);

/// Precondition: the node has an encryption key.
std::string encrypt_text(std::string_view plain, const group_context& context);

/// Encrypts the message and timer payloads in `effects`. Errors: internal if
/// this node has no key.
result<void> encrypt_payloads(std::vector<domain::effect>& effects,
                              const group_context& context);

/// The effect that makes this node's key the active one.
domain::check_payload_key own_key_proof(const group_context& context);

/// The entry that makes this node's key the active one; empty if it is already,
/// or if a member does not accept it yet.
std::optional<domain::log_entry> key_rotation(const group_context& context);

} // namespace queen::actors
