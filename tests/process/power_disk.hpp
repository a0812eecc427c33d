// The disk under a real node, which can lose power. A preloaded library records
// what each sync makes durable; after SIGKILL, the data directory is rebuilt
// from that record. Truncations count as durable at once, synced sectors are
// never damaged, and unsynced changes of names survive together or not at all.

#pragma once

#include "tests/support/broker.hpp"

#include <random>
#include <vector>

namespace queen::test {

struct power_control;

class power_disk {
public:
  /// What survives of the writes that were not synced.
  enum class loss {
    everything,
    /// Random sectors of an overwrite, and a prefix of an append.
    torn,
    /// The same, but an append has its full length, and random sectors of it
    /// read as zeros.
    holes
  };

  /// Before the node's first start.
  explicit power_disk(broker& node);

  /// The power fails, or the call fails with EIO, during the nth sync from now
  /// on whose path matches the pattern, such as "/log/*".
  void lose_power_at(const std::string& pattern, int64_t nth);
  void fail_sync(const std::string& pattern);
  bool fault_occurred() const;
  /// Matching syncs do nothing, until the next power loss.
  void ignore_syncs(const std::string& pattern);

  /// Once the node is killed: leaves what a power loss would leave.
  void cut_power(loss kind, std::mt19937_64& random);

private:
  struct entry {
    uint64_t inode = 0;
    bool is_directory = false;
  };
  using directory_listing = std::map<std::string, entry>;
  /// What is durable, by inode.
  struct image {
    std::map<uint64_t, directory_listing> directories;
    std::map<uint64_t, uint64_t> lengths;
    /// The bytes that unsynced writes replaced, by position. Oldest first.
    std::map<uint64_t, std::vector<std::pair<uint64_t, std::string>>> replaced;
  };

  void set_pattern(const std::string& pattern);
  /// Declares the data directory durable as it is.
  void start_journal();
  void replay_journal();
  void adopt_names(const std::string& directory);
  void damage_file(uint64_t inode, loss kind, std::mt19937_64& random);
  void rebuild(uint64_t inode, const std::string& directory);
  std::string link_of(uint64_t inode) const;

  const std::string data_, state_;
  power_control* control_ = nullptr;
  image durable_;
};

} // namespace queen::test
