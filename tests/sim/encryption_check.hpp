// Checks one committed entry against the guarantees of encrypted state: nothing
// is logged in plaintext after the switch, and no client can notice a rewrite.
// Stores, snapshots and backups hold only what entries have put there.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "persistence/store/store.hpp"
#include "tests/sim/checkers/history.hpp"

#include <map>

namespace queen::sim {

/// Workloads put this text into data that must be encrypted.
inline constexpr std::string_view secret_marker = "top secret";

/// A simulation has the keys 'a' and 'b'. The first one named is the node's
/// own.
persistence::payload_key_ptr make_keys(std::string_view names);
/// With either key. Plaintext is returned unchanged.
std::string decrypted(std::string_view stored);

class encryption_check {
public:
  /// Construct it before the entry is applied to `replica`.
  encryption_check(const persistence::store& replica,
                   const domain::log_entry& entry);

  /// Call it afterwards.
  void add_violations(const actors::applied_entry& applied,
                      complaints& out) const;

private:
  std::optional<domain::kv_row> decrypted_row(const std::string& row_key) const;
  bool logs_plaintext() const;
  bool has_outdated_value() const;

  const persistence::store& replica_;
  const domain::log_entry& entry_;
  bool rewrites_ = false;
  std::map<std::string, std::optional<domain::kv_row>> rows_before_rewrite_;
};

} // namespace queen::sim
