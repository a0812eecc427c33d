// Elections where every write takes its time. Nodes tick at different moments,
// and what is to be written during a sync joins the next one.

#include "cluster.hpp"

#include <algorithm>

namespace slow_disk_test {

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

constexpr uint64_t tick = 20; // so many moments

bool is_write(const output& out) {
  return out.state || !out.entries.empty();
}

class slow_disks {
public:
  slow_disks(cluster& c, uint64_t sync_takes, uint64_t seed)
    : c_(c), sync_takes_(sync_takes) {
    std::mt19937_64 random{seed};
    for (node_id id = 1; id <= c.size(); ++id)
      nodes_[id].phase = random() % tick;
  }

  void pass_moment() {
    ++now_;
    for (auto& [id, n] : nodes_) {
      if (!c_.up(id))
        continue;
      if (now_ % tick == n.phase)
        c_.tick(id);
      if (n.syncing != 0 && now_ >= n.done_at)
        for (; n.syncing > 0; --n.syncing)
          c_.sync(id);
    }
    do
      while (!c_.net.empty())
        c_.deliver(0);
    while (start_writes());
  }

private:
  struct disk {
    uint64_t phase = 0;
    size_t syncing = 0; // outputs
    uint64_t done_at = 0;
  };

  // Whether anything was said that need not wait for a disk.
  bool start_writes() {
    for (auto& [id, n] : nodes_) {
      auto& writing = c_.at(id).writing;
      if (!c_.up(id) || n.syncing != 0 || writing.empty())
        continue;
      if (!is_write(writing.front())) {
        c_.sync(id);
        return true;
      }
      n.syncing = writing.size();
      n.done_at = now_ + sync_takes_;
    }
    return false;
  }

  cluster& c_;
  uint64_t sync_takes_;
  uint64_t now_ = 0;
  std::map<node_id, disk> nodes_;
};

// In tenths of an election timeout, from the death of the leader on.
uint64_t election_takes(size_t nodes, uint64_t sync_takes, uint64_t seed) {
  cluster c(nodes, seed);
  c.start_all();
  c.elect(1);
  c.run(3);
  c.crash(1);
  slow_disks world{c, sync_takes * tick, seed};
  uint64_t ticks = 0;
  for (; c.leader() == 0 && ticks < 1000; ++ticks)
    for (uint64_t moment = 0; moment < tick; ++moment)
      world.pass_moment();
  return ticks;
}

} // namespace

TEST_CASE("an election ends, however slow the disks are", "[long]") {
  for (size_t nodes : {3, 5})
    for (uint64_t sync : {1, 3, 6, 10, 20}) {
      std::vector<uint64_t> took;
      for (uint64_t seed = 1; seed <= 200; ++seed)
        took.push_back(election_takes(nodes, sync, seed));
      std::sort(took.begin(), took.end());
      INFO(nodes << " nodes, syncs of " << sync << " ticks");
      // Two of them make a vote: the candidate's and a voter's.
      CHECK(took[took.size() * 9 / 10] <= 15 + 2 * sync);
      CHECK(took.back() <= 20 + 10 * sync);
    }
}

TEST_CASE("a leader's disk gets more time for a large entry") {
  const size_t mebibytes = GENERATE(0, 5);
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.run(3);
  REQUIRE(c.raft(1).propose(bytes(std::string(1 + (mebibytes << 20), 'x'))));
  c.take(1);
  size_t ticks = 0;
  for (; c.raft(1).is_leader() && ticks < 100; ++ticks) {
    c.tick(1);
    while (!c.net.empty()) {
      c.deliver(0);
      for (const node_id follower : {2, 3})
        while (!c.at(follower).writing.empty())
          c.sync(follower);
    }
  }
  CHECK(ticks == c.given.election_ticks + mebibytes);
}

} // namespace slow_disk_test
