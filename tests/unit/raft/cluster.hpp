// A group of cores on a network and disks made of vectors. One seed is one run.
// Everything that happens is shown to a witness, which fails the test when one
// of raft's promises is broken.

#pragma once

#include "witness.hpp"

#include "raft/core.hpp"

#include <random>

namespace queen::raft::testing {

inline std::shared_ptr<const std::string> bytes(std::string text) {
  return std::make_shared<const std::string>(std::move(text));
}

inline entry command(term_t term, index_t index, std::string text = "x") {
  return {term, index, entry_kind::command, bytes(std::move(text))};
}

/// Entries from index 1 on that have these terms.
inline std::vector<entry> log_of(std::vector<term_t> terms) {
  std::vector<entry> out;
  for (auto t : terms)
    out.push_back(command(t, out.size() + 1, "t" + std::to_string(t)));
  return out;
}

/// These voters, and these learners.
members group_of(std::set<node_id> voters, std::set<node_id> learners = {});
/// Voters 1 to `size`.
members full_group(size_t size);

class cluster {
public:
  struct snapshot {
    index_t index = 0;
    term_t term = 0;
    queen::raft::members members;
  };
  struct node {
    std::unique_ptr<core> raft; // null: crashed
    // What a crash leaves.
    hard_state state;
    snapshot base;
    std::vector<entry> disk; // after the base
    bool nothing = false;    // is on its disk, and it may have been a member
    log_origin origin = log_origin::unknown;
    std::optional<log_position> set_aside; // see restored
    // Taken from the core, not durable yet.
    std::deque<output> writing;
    std::vector<entry> applied; // from index 1, whatever came by snapshot
    std::vector<read_response> reads;
    std::deque<log_read> log_reads; // without a result yet
  };
  /// A leader's snapshot for a follower.
  struct shipment {
    node_id from = 0;
    node_id to = 0;
    snapshot what;
    bool installing = false;
  };

  /// Nodes 1 to `size`, all voters.
  explicit cluster(size_t size, uint64_t seed = 1)
    : cluster(full_group(size), size, seed) {}
  /// Nodes 1 to `size`, of which these form a group.
  cluster(members group, size_t size, uint64_t seed = 1);

  node& at(node_id id) { return nodes_.at(id); }
  core& raft(node_id id) { return *nodes_.at(id).raft; }
  bool up(node_id id) { return nodes_.count(id) == 1 && at(id).raft; }
  size_t size() const { return nodes_.size(); }

  /// Gives a node a past, before it starts.
  void remember(node_id id, hard_state state, std::vector<entry> log);
  /// Its disk is lost, and what it said is on its way no longer.
  void wipe(node_id id);
  void start(node_id id);
  void start_all();
  /// An election timeout passes in which it hears nobody.
  void lonely(node_id id);
  void crash(node_id id);
  /// The state machine's store is durable up to here, and the log before that
  /// leaves the disk.
  void checkpoint(node_id id, index_t index);

  /// Messages to and from it are lost.
  void cut(node_id id) { cut_.insert(id); }
  void cut(node_id from, node_id to) { cut_links_.insert({from, to}); }
  void heal();

  void take(node_id id);
  void sync(node_id id);     // the oldest write becomes durable
  void read_log(node_id id); // the oldest read of its disk gets its result
  void deliver(size_t which);
  void drop(size_t which);
  /// The next step of a snapshot on its way, unless it is lost. Whether that
  /// has installed it.
  bool ship(size_t which, bool works = true);
  /// Until nothing is on its way.
  void settle();
  void tick(node_id id, uint32_t count = 1);
  /// Time passes for everybody, and nothing is lost.
  void run(size_t ticks);
  /// One node's time passes until it asks for votes.
  void expire(node_id id);
  void elect(node_id id);
  void read(node_id id);
  /// Proposed, committed and applied by all that are up.
  index_t write(node_id id, std::string text = "x");

  node_id leader(); // of the highest term among those up; 0: none
  const std::vector<entry>& committed() const { return seen.committed(); }

  witness seen;
  std::vector<message> net;
  std::vector<shipment> shipments;
  size_t entries_from_disk = 0;
  /// Reads then end only by `read_log`, instead of at once.
  bool stalls_log_reads = false;
  /// What each node is started with; `self` and `seed` are set.
  options given;

private:
  members members_at(index_t index) const;

  std::map<node_id, node> nodes_;
  members first_;
  std::set<node_id> cut_;
  std::set<std::pair<node_id, node_id>> cut_links_;
  std::mt19937_64 random_;
  uint64_t reads_ = 0;
};

} // namespace queen::raft::testing
