// What stays in memory, and what a follower gets that lacks the rest: thesis,
// chapter 5.

#include "cluster.hpp"

namespace snapshot_test {

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

constexpr size_t entry_bytes = 100;
const size_t entry_footprint =
  footprint_bytes(command(1, 1, std::string(entry_bytes, 'x')));

/// Node 3 is down while the others write and apply `count` entries.
void write_without_3(cluster& c, int count) {
  c.crash(3);
  for (; count > 0; --count)
    c.write(1, std::string(entry_bytes, 'x'));
  for (node_id id : {1, 2})
    c.raft(id).compact(c.raft(id).log().delivered());
}

} // namespace

TEST_CASE("a new leader keeps what it has for those that are away") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  auto last = c.write(1);
  for (node_id id : {1, 2, 3})
    c.raft(id).compact(last);
  c.crash(1);
  c.elect(2);
  auto first = c.raft(2).log().first_index();
  c.write(2);
  c.raft(2).compact(c.raft(2).log().delivered());
  CHECK(c.raft(2).log().first_index() == first);
  c.start(1);
  c.run(5);
  CHECK(c.raft(2).followers().at(1).match == c.raft(2).log().last_index());
}

TEST_CASE("what all have leaves memory, but for the last entry") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  auto last = c.write(1);
  c.raft(1).compact(last);
  CHECK(c.raft(1).log().first_index() == last);
  write_without_3(c, 5);
  CHECK(c.raft(1).log().first_index() == last);
  c.start(3);
  c.run(5);
  CHECK(c.at(3).applied.size() == last + 5);
  CHECK(c.raft(1).log().first_index() == last + 5);
}

TEST_CASE("a follower keeps what its leader keeps, since it may lead next, but "
          "within a bound") {
  cluster c(3);
  c.given.retain_bytes_max = 3 * entry_footprint;
  c.start_all();
  c.elect(1);
  write_without_3(c, 5);
  CHECK(c.raft(1).log().first_index() == 4);
  CHECK(c.raft(2).log().first_index() == 4);
  c.start(3);
  c.run(5);
  CHECK(c.raft(1).log().first_index() == 6);
  CHECK(c.raft(2).log().first_index() == 6);
}

TEST_CASE(
  "a leader needs its disk's entries for a silent follower for a while") {
  cluster c(3);
  c.given.retain_bytes_max = 3 * entry_footprint;
  c.given.retain_ticks = 50;
  c.start_all();
  c.elect(1);
  write_without_3(c, 10);
  c.run(10);
  CHECK(c.raft(1).needed_after() == 1);
  c.run(20);
  CHECK(c.raft(1).needed_after() == 11);
  CHECK(c.raft(1).log().first_index() == 11);
  c.write(1, std::string(entry_bytes, 'x'));
  c.raft(1).compact(c.raft(1).log().delivered());
  CHECK(c.raft(1).log().first_index() == 12);
}

TEST_CASE("a follower that lacks what is gone is named once, hears heartbeats "
          "only, and goes on after its snapshot") {
  cluster c(3);
  c.given.retain_bytes_max = 0;
  c.given.retain_ticks = 0;
  c.start_all();
  c.elect(1);
  write_without_3(c, 10);
  c.checkpoint(1, 11);
  REQUIRE(c.raft(1).propose(bytes("in memory")));
  c.start(3);
  auto quiet = [&] { // all but the snapshot
    for (int i = 0; i < 6; ++i) {
      for (node_id id : {1, 2, 3})
        c.tick(id);
      while (!c.net.empty()) {
        if (auto a = std::get_if<append_request>(&c.net[0].body);
            a && c.net[0].to == 3 && !c.shipments.empty())
          CHECK(a->entries.empty());
        c.deliver(0);
        for (node_id id : {1, 2, 3})
          while (!c.at(id).writing.empty())
            c.sync(id);
      }
    }
  };
  quiet();
  REQUIRE(c.shipments.size() == 1);
  CHECK(c.shipments[0].to == 3);
  CHECK(c.raft(1).followers().at(3).snapshot);
  CHECK(c.raft(1).followers().at(3).heard);
  auto later = c.write(1); // which also ships
  CHECK(c.at(3).applied.size() == later);
  CHECK(c.at(3).base.index == 12);
  CHECK_FALSE(c.raft(1).followers().at(3).snapshot);
  CHECK(c.raft(1).followers().at(3).match == later);
}

TEST_CASE("what comes after a snapshot on its way stays until it is there") {
  cluster c(3);
  c.given.retain_bytes_max = 3 * entry_footprint;
  c.given.retain_ticks = 5;
  c.start_all();
  c.elect(1);
  write_without_3(c, 10);
  c.run(10);
  REQUIRE(c.raft(1).log().first_index() == 11);
  c.checkpoint(1, 11);
  c.start(3);
  auto pass = [&](int ticks) { // all but the snapshot
    for (; ticks > 0; --ticks) {
      for (node_id id : {1, 2, 3})
        c.tick(id);
      while (!c.net.empty()) {
        c.deliver(0);
        for (node_id id : {1, 2, 3})
          while (!c.at(id).writing.empty())
            c.sync(id);
      }
    }
  };
  pass(6);
  REQUIRE(c.shipments.size() == 1);
  for (int i = 0; i < 10; ++i) {
    REQUIRE(c.raft(1).propose(bytes(std::string(entry_bytes, 'x'))));
    pass(2);
    c.raft(1).compact(c.raft(1).log().delivered());
  }
  CHECK(c.raft(1).log().entries().bytes() <= 3 * entry_bytes);
  CHECK(c.raft(1).needed_after() == 11);
  CHECK(c.raft(1).log().last_index() == 21);
  c.settle();
  pass(3);
  CHECK(c.shipments.empty());
  CHECK(c.at(3).base.index == 11);
  CHECK(c.raft(1).followers().at(3).match == 21);
}

TEST_CASE("a snapshot that fails is asked for again") {
  cluster c(3);
  c.given.retain_bytes_max = 0;
  c.given.retain_ticks = 0;
  c.start_all();
  c.elect(1);
  write_without_3(c, 10);
  c.checkpoint(1, 11);
  c.start(3);
  for (int tries = 0; tries < 3; ++tries) {
    for (int i = 0; i < 9 && c.shipments.empty(); ++i) {
      for (node_id id : {1, 2, 3})
        c.tick(id);
      while (!c.net.empty() || !c.at(3).writing.empty()) {
        while (!c.at(3).writing.empty())
          c.sync(3);
        if (!c.net.empty())
          c.deliver(0);
      }
    }
    REQUIRE(c.shipments.size() == 1);
    c.ship(0, false);
  }
  c.run(5);
  CHECK(c.at(3).applied.size() == 11);
}

TEST_CASE("a follower that has the last entry before the leader's log needs no "
          "snapshot") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  for (int i = 0; i < 5; ++i)
    c.write(1);
  c.crash(2);
  c.checkpoint(2, 6); // it starts with nothing in memory
  c.start(2);
  c.elect(2);
  REQUIRE(c.leader() == 2);
  REQUIRE(c.raft(2).log().first_index() == 7);
  c.run(5);
  CHECK(c.at(3).base.index == 0);
  CHECK(c.at(3).applied.size() == 7);
}

TEST_CASE(
  "no snapshot replaces a log that has its last entry, and none of it is "
  "taken while one is installed") {
  cluster c(3);
  c.remember(2, {2, 0}, log_of({1, 1, 2}));
  c.start(2);
  auto& r = c.raft(2);
  CHECK_FALSE(r.install(3, 2));
  CHECK_FALSE(r.install(2, 1));
  CHECK(r.install(3, 3)); // the entry is another one
  CHECK_FALSE(r.install(9, 3));
  r.step({1, 2, append_request{3, 3, 2, 3, 0, 0, {command(3, 4)}}});
  CHECK(r.log().last_index() == 3);
  CHECK(r.log().commit_index() == 0);
  CHECK(r.take_output().messages.empty());
  r.installed(3, 3, group_of({1, 2}));
  CHECK(r.log().last_index() == 3);
  CHECK(r.log().first_index() == 4);
  CHECK(r.log().delivered() == 3);
  CHECK(r.take_output().members == group_of({1, 2}));
  r.step({1, 2, append_request{3, 3, 3, 3, 0, 0, {command(3, 4)}}});
  CHECK(r.take_output().entries.size() == 1);
}

TEST_CASE("a snapshot that names no members leaves the first ones in force") {
  cluster c(3);
  c.start(2);
  auto& r = c.raft(2);
  auto first = r.members();
  REQUIRE(first.size() == 3);
  CHECK(r.install(3, 3));
  r.installed(3, 3, {});
  CHECK(r.members() == first);
}

TEST_CASE(
  "a node may begin with entries that it has applied, for those who lack "
  "them") {
  core r({}, {{2, 1},
              1,
              1,
              group_of({1}, {2}),
              {command(1, 2), command(2, 3), command(2, 4)},
              3});
  CHECK(r.log().first_index() == 2);
  CHECK(r.log().delivered() == 3);
  (void)r.take_output();
  r.persisted(3, 5);
  auto out = r.take_output();
  REQUIRE(out.committed.size() == 2);
  CHECK(out.committed[0].index == 4);
}

} // namespace snapshot_test
