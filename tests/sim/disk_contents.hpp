// A simulated machine's data directory, seen from outside the node: what is in
// it, and how it decays for good. Stores live in a memory volume, under a key
// that a file in their directory names, so they move and vanish with it.

#pragma once

#include "raft/data_status.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"

#include <set>

namespace queen::sim {

/// A payload that starts with this and a number can be found on a disk.
inline constexpr std::string_view traced_payload = "\"traced-";

class disk_contents {
public:
  static constexpr const char* directory = "node";
  enum class store_state : uint8_t {
    intact,
    fails_verification,
    fails_to_open
  };

  disk_contents(persistence::simulated_disk& disk,
                persistence::memory_volume& stores)
    : disk_(disk), stores_(stores) {}

  /// The volume's key for this store; `fresh` becomes that of a new one.
  result<std::string> store_key(const std::string& store, uint64_t fresh);
  store_state state_of(const std::string& store) const;

  void corrupt_store(uint32_t group, store_state state);
  void remove_store(uint32_t group);
  void corrupt_format(uint64_t choice);
  /// Spares the last write, whose corruption cannot be told from a torn write.
  void corrupt_log(uint64_t choice);
  /// The last segment reads as zeros from some byte on.
  void zero_log_end(uint64_t choice);
  void remove_quarantines();

  /// The numbers of the traced payloads in the log and the stores, corrupt or
  /// not, and optionally in the folders of data that was set aside.
  std::set<uint64_t> payloads(bool with_quarantines) const;
  /// By Raft group, as the log has it. Empty if anything is corrupt or missing.
  std::vector<raft::log_origin> origins(uint32_t groups) const;

private:
  void flip_bit(const std::string& path, uint64_t position, uint64_t bit);
  void find_payloads(const std::string& folder, std::set<uint64_t>& out) const;

  persistence::simulated_disk& disk_;
  persistence::memory_volume& stores_;
};

} // namespace queen::sim
