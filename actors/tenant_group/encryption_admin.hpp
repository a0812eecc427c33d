// Turns on the encryption of everything that a Raft group stores. Use only
// inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/leader_log.hpp"

namespace queen::actors {

/// Checks that every member has a key, its first, which all others accept. The
/// result does not depend on who leads, so all Raft groups agree on it. Errors:
/// encryption_key_missing.
result<void>
check_member_keys(const std::map<raft::node_id, std::vector<uint32_t>>& keys);

/// A pop that commits on delivery cannot hand its messages back. Rejects it and
/// returns false if its state might not decrypt. Otherwise wraps `client`, so
/// that the leader decrypts the reply: the responding node may lack a key.
bool admit_auto_ack(const persistence::store& store, const domain::pop& pop,
                    domain::reply_to& client);

class encryption_admin {
public:
  encryption_admin(context_ptr context, leader_log& log)
    : context_(std::move(context)), log_(log) {}

  void enable(const domain::enable_encryption& command,
              domain::reply_to client);

private:
  result<void> check_members() const;

  context_ptr context_;
  leader_log& log_;
  bool proposed_ = false;
};

} // namespace queen::actors
