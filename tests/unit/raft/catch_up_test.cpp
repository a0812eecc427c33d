// Followers whose entries have left the leader's memory.

#include "cluster.hpp"

namespace catch_up_test {

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

constexpr size_t payload_size = 1000;
constexpr size_t memory_bytes = 4 * payload_size;

/// Node 3 has stopped after entry 3, and node 1 has written 100 more.
struct lagging_cluster : cluster {
  lagging_cluster() : cluster(3) {
    given.retain_bytes_max = memory_bytes;
    given.catch_up_bytes_max = 2 * payload_size;
    start_all();
    elect(1);
    write_and_apply(2);
    crash(3);
    write_and_apply(100);
  }

  void write_and_apply(int count) {
    for (; count > 0; --count) {
      raft(1).compact(write(1, std::string(payload_size, 'x')));
      REQUIRE(raft(1).log().entries().bytes() <= memory_bytes);
      for (node_id id : {2, 3})
        if (up(id))
          raft(id).compact(raft(id).log().delivered());
    }
  }
  bool has_caught_up() {
    return at(3).applied.size() == raft(1).log().last_index();
  }
  index_t snapshot_index() { return at(3).base.index; }
};

} // namespace

TEST_CASE("a follower catches up from the disk under constant writes") {
  lagging_cluster c;
  CHECK(c.raft(1).needed_after() == 3);
  // The follower's last entry, which it would compare, may be released.
  c.checkpoint(1, GENERATE(0, 3));
  c.start(3);
  c.write_and_apply(40);
  CHECK(c.has_caught_up());
  CHECK(c.snapshot_index() == 0);
  CHECK(c.raft(1).needed_after() == c.raft(1).log().last_index());
  const auto reads = c.entries_from_disk;
  c.write_and_apply(5);
  CHECK(c.entries_from_disk == reads);
}

TEST_CASE("a new leader serves a lagging follower from its own disk") {
  lagging_cluster c;
  c.crash(1);
  c.start(3);
  c.elect(2);
  for (int i = 0; i < 100; ++i) {
    c.run(1);
    c.raft(3).compact(c.raft(3).log().delivered());
  }
  CHECK(c.at(3).applied.size() == 104);
  CHECK(c.snapshot_index() == 0);
}

TEST_CASE("a follower gets a snapshot if the disk lacks its next entry") {
  lagging_cluster c;
  c.checkpoint(1, 4);
  c.start(3);
  c.run(5);
  CHECK(c.has_caught_up());
  CHECK(c.snapshot_index() == 103);
}

TEST_CASE("a follower that does not apply its entries is sent no more") {
  lagging_cluster c;
  c.start(3);
  c.run(50);
  CHECK(c.raft(3).log().last_index() > 3);
  CHECK(c.raft(3).log().entries().bytes() <= 3 * memory_bytes);
  CHECK(c.raft(1).followers().at(3).heard);
}

TEST_CASE("a follower hears its leader while one read is slow") {
  lagging_cluster c;
  c.stalls_log_reads = true;
  c.start(3);
  c.run(50);
  CHECK(c.at(1).log_reads.size() == 1);
  CHECK(c.raft(3).leader() == 1);
  c.stalls_log_reads = false;
  c.write_and_apply(40);
  CHECK(c.has_caught_up());
  CHECK(c.snapshot_index() == 0);
}

TEST_CASE("a follower compares its log with the leader's disk") {
  lagging_cluster c;
  c.at(3).disk.back().payload = bytes("of another cluster");
  c.start(3);
  c.run(5);
  CHECK(c.raft(3).log().last_index() == 3);
}

TEST_CASE("the bound on memory counts more than the payloads") {
  cluster c(3);
  c.given.retain_bytes_max = 1000;
  c.start_all();
  c.elect(1);
  c.crash(3);
  for (int i = 0; i < 20; ++i)
    c.raft(1).compact(c.write(1, ""));
  CHECK(c.raft(1).log().last_index() - c.raft(1).log().first_index() < 10);
}

} // namespace catch_up_test
