// Everything at once, by seed: messages lost, doubled, late and out of order,
// links cut one way or both, crashes that lose unsynced writes or the disk,
// pauses, clocks that differ, snapshots, changes of the group. The witness
// judges each step.

#include "cluster.hpp"

namespace chaos_test {

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

constexpr uint64_t steps_a_tick = 50;

class storm {
public:
  storm(cluster& c, uint64_t seed)
    : c_(c), random_(seed), calm_(1 + seed % 8), voters_min_(1 + seed % 3) {
    for (node_id id = 1; id <= c.size(); ++id)
      begin(id);
  }

  void run(size_t steps) {
    for (; steps > 0; --steps) {
      ++now_;
      step(1 + below(c_.size()));
    }
  }

  size_t snapshots() const { return snapshots_; }
  size_t wiped() const { return wiped_; }

private:
  struct clock {
    uint64_t begun = 0;
    uint64_t speed = 0; // per mille
    uint64_t ticks = 0; // that the core knows of
    uint64_t paused_until = 0;
  };

  uint64_t below(uint64_t n) { return random_() % n; }

  void begin(node_id id) {
    clocks_[id] = {now_, 1000 + below(100), 0, 0};
    c_.start(id);
  }

  /// As its actor does before anything else: all the time that has passed.
  bool wake(node_id id) {
    auto& mine = clocks_[id];
    if (!c_.up(id) || now_ < mine.paused_until)
      return false;
    auto ticks = (now_ - mine.begun) * mine.speed / (1000 * steps_a_tick);
    if (ticks > mine.ticks)
      c_.tick(id, static_cast<uint32_t>(ticks - mine.ticks));
    mine.ticks = ticks;
    return true;
  }

  void step(node_id id) {
    auto what = below(1000);
    if (what < 500)
      return network();
    if (what < 510) {
      if (!c_.up(id))
        begin(id);
    } else if (what < 519) {
      if (below(calm_) == 0)
        strike(id, what);
    } else if (what < 524) {
      c_.heal();
    } else if (what < 534) {
      ship();
    } else if (wake(id)) {
      act(id, what);
    }
  }

  void strike(node_id id, uint64_t what) {
    if (what < 512)
      c_.crash(id);
    else if (what < 514)
      clocks_[id].paused_until = now_ + below(30 * steps_a_tick);
    else if (what < 516)
      c_.cut(id);
    else if (what < 518)
      c_.cut(id, 1 + below(c_.size()));
    else if (others_are_whole(id)) {
      c_.wipe(id);
      ++wiped_;
    }
  }

  /// The others are a majority, and none of them has lost its disk and not
  /// caught up yet: what a majority has lost is lost.
  bool others_are_whole(node_id id) {
    if (voters_min_ < 3)
      return false;
    for (node_id other = 1; other <= c_.size(); ++other) {
      auto& n = c_.at(other);
      if (other != id &&
          (n.state.vote == forgotten_vote || (n.nothing && n.state.term == 0)))
        return false;
    }
    return true;
  }

  void act(node_id id, uint64_t what) {
    auto& raft = c_.raft(id);
    auto& n = c_.at(id);
    if (what < 700) {
      for (auto writes = below(3); writes > 0 && !n.writing.empty(); --writes)
        c_.sync(id);
      if (!n.log_reads.empty())
        c_.read_log(id);
    } else if (what < 760) {
      auto upto = below(n.applied.size() + 1);
      raft.compact(upto);
      if (below(4) == 0)
        c_.checkpoint(id, upto);
    } else if (!raft.is_leader()) {
      return;
    } else if (what < 860) {
      (void)raft.propose(bytes(std::to_string(++proposed_)));
    } else if (what < 960) {
      c_.read(id);
    } else if (what < 968) {
      (void)raft.transfer(1 + below(c_.size()));
    } else if (what < 984) {
      auto next = raft.members();
      auto whom = 1 + below(c_.size());
      if (next.count(whom) == 0)
        next[whom].voter = below(2) == 0;
      else if (below(2) == 0)
        next.erase(whom);
      else
        next[whom].voter ^= true;
      if (voters_of(next).size() >= voters_min_)
        (void)raft.propose_members(std::move(next));
    }
    c_.take(id);
  }

  void network() {
    if (c_.net.empty())
      return;
    // Mostly in order, but any may be as late as it likes.
    auto which = below(c_.net.size());
    if (below(10) != 0)
      which = std::min<uint64_t>(which, below(4));
    auto fate = below(100);
    if (fate < 3)
      c_.drop(which);
    else if (fate < 6)
      c_.net.push_back(c_.net[which]);
    else if (!c_.up(c_.net[which].to) || wake(c_.net[which].to))
      c_.deliver(which);
  }

  void ship() {
    if (c_.shipments.empty())
      return;
    auto which = below(c_.shipments.size());
    auto [from, to, _1, _2] = c_.shipments[which];
    if ((!c_.up(from) || wake(from)) && (!c_.up(to) || wake(to)))
      snapshots_ += c_.ship(which, below(5) != 0) ? 1 : 0;
  }

  cluster& c_;
  std::mt19937_64 random_;
  uint64_t calm_; // one in so many faults happens
  size_t voters_min_;
  std::map<node_id, clock> clocks_;
  uint64_t now_ = 0;
  uint64_t proposed_ = 0;
  size_t snapshots_ = 0;
  size_t wiped_ = 0;
};

struct tally {
  size_t committed = 0, reads = 0, changes = 0, snapshots = 0, wiped = 0;
  size_t entries_from_disk = 0;
};

void survive(uint64_t seed, tally& amid) {
  INFO("seed " << seed);
  cluster c(full_group(3), 5, seed);
  c.given.retain_bytes_max = seed % 3 * 500;
  c.stalls_log_reads = true;
  c.given.retain_ticks = seed % 2 * 5;
  storm weather(c, seed);
  weather.run(20000);
  amid.committed += c.committed().size();
  for (auto& e : c.committed())
    amid.changes += e.kind == entry_kind::members ? 1 : 0;
  for (node_id id = 1; id <= c.size(); ++id)
    for (auto& r : c.at(id).reads)
      amid.reads += r.after ? 1 : 0;
  amid.snapshots += weather.snapshots();
  amid.entries_from_disk += c.entries_from_disk;
  amid.wiped += weather.wiped();
  // Then the weather clears, and all agree.
  c.heal();
  c.stalls_log_reads = false;
  for (node_id id = 1; id <= c.size(); ++id)
    if (!c.up(id))
      c.start(id);
  c.run(100);
  auto l = c.leader();
  REQUIRE(l != 0);
  auto last = c.write(l, "last");
  for (auto& [id, m] : c.raft(l).members()) {
    CHECK(c.at(id).applied.size() == last);
    CHECK(c.raft(id).members() == c.raft(l).members());
  }
}

} // namespace

TEST_CASE(
  "no term has two leaders, logs match, nothing committed is lost, no read is "
  "stale, and in the end all agree, whatever happens to messages, disks, "
  "clocks "
  "and members",
  "[long]") {
  tally amid;
  for (uint64_t seed = 1; seed <= 300; ++seed)
    survive(seed, amid);
  // Else nothing above was put to the test.
  CHECK(amid.committed > 30000);
  CHECK(amid.reads > 30000);
  CHECK(amid.changes > 1500);
  CHECK(amid.snapshots > 900);
  CHECK(amid.entries_from_disk > 3000);
  CHECK(amid.wiped > 100);
}

} // namespace chaos_test
