// Groups in which a majority is empty or has set its data aside.

#include "cluster.hpp"

namespace lost_majority_test {

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

/// All three nodes are down. Node 3 has the last write only if it is `current`.
cluster after_writes(bool current) {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.write(1);
  c.run(5);
  if (!current)
    c.crash(3);
  c.write(1, "precious");
  c.run(5);
  for (node_id id : {1, 2, 3})
    c.crash(id);
  return c;
}

void set_aside(cluster& c, node_id id) {
  const auto last = c.at(id).disk.back();
  c.wipe(id);
  c.at(id).set_aside = log_position{last.term, last.index};
}

} // namespace

TEST_CASE("two empty members of three adopt no log without an operator") {
  auto c = after_writes(GENERATE(true, false));
  c.wipe(1);
  c.wipe(2);
  c.start_all();
  c.run(200);
  CHECK(c.leader() == 0);
  CHECK(c.raft(1).recovery().blocked() ==
        recovery_block{recovery_block::cause::majority_lost, 3});
}

TEST_CASE("members that set their data aside accept no source behind it") {
  auto c = after_writes(false);
  set_aside(c, 1);
  if (GENERATE(true, false))
    set_aside(c, 2);
  else
    c.wipe(2);
  c.start_all();
  c.run(200);
  CHECK(c.leader() == 0);
  CHECK(c.raft(2).recovery().blocked() ==
        recovery_block{recovery_block::cause::source_behind, 3});
}

TEST_CASE(
  "members that set their data aside copy a source that has all of it") {
  auto c = after_writes(true);
  set_aside(c, 1);
  if (GENERATE(true, false))
    set_aside(c, 2);
  else
    c.wipe(2);
  c.start_all();
  c.run(200);
  REQUIRE(c.leader() == 3);
  CHECK(c.at(1).applied.size() == c.at(3).applied.size());
  CHECK(c.raft(1).recovery().data().origin == log_origin::shared);
}

TEST_CASE("no group is founded beside a member that once had data") {
  auto c = after_writes(true);
  for (node_id id : {1, 2, 3})
    c.wipe(id);
  c.at(1).set_aside = log_position{}; // its log was unreadable
  c.start_all();
  c.run(200);
  CHECK(c.leader() == 0);
  for (node_id id : {1, 2, 3})
    CHECK(c.raft(id).recovery().blocked() ==
          recovery_block{recovery_block::cause::no_log, 0});
}

TEST_CASE("an empty member with outdated settings waits for the voters that "
          "were added since") {
  cluster c(5);
  c.start_all();
  c.elect(1);
  c.write(1);
  c.run(5);
  for (node_id id : {2, 3})
    c.crash(id);
  const auto acknowledged = c.write(1, "precious");
  for (node_id id : {4, 5})
    c.crash(id);
  c.wipe(1);
  c.at(1).base.members = full_group(3);
  for (node_id id : {1, 2, 3})
    c.start(id);
  c.run(200);
  CHECK(c.leader() == 0);
  CHECK(c.raft(1).recovery().unheard() == std::set<node_id>{4, 5});
  for (node_id id : {4, 5})
    c.start(id);
  c.run(200);
  REQUIRE(c.leader() >= 4);
  CHECK(*c.at(2).applied.at(acknowledged - 1).payload == "precious");
}

TEST_CASE("when the only voter is empty, a learner is named as the last copy") {
  cluster c(group_of({1}, {2, 3}), 3);
  c.start_all();
  c.settle();
  c.write(1);
  c.run(5);
  c.wipe(1);
  c.at(1).base.members = full_group(3);
  c.start(1);
  c.run(200);
  CHECK(c.leader() == 0);
  CHECK(c.raft(1).recovery().blocked() ==
        recovery_block{recovery_block::cause::no_log, 2});
}

TEST_CASE("the peers of a growing node form no majority of their own before it "
          "has recorded that they can") {
  // Node 1 stops after each possible number of writes to its disk.
  for (int writes = 0; writes < 6; ++writes) {
    cluster c(3);
    c.remember(1, {3, 1}, log_of({1, 1, 2, 3}));
    c.at(1).origin = log_origin::alone;
    c.wipe(2);
    c.wipe(3);
    c.start_all();
    for (int left = writes, round = 0; round < 400; ++round) {
      for (node_id id : {1, 2, 3}) {
        if (round % 8 == 0)
          c.tick(id);
        while (!c.at(id).writing.empty() && (id != 1 || left-- > 0))
          c.sync(id);
      }
      for (auto count = c.net.size(); count > 0; --count)
        c.deliver(0);
    }
    c.crash(1);
    c.run(100);
    INFO(writes << " writes");
    CHECK((c.leader() == 0) == (c.at(1).origin == log_origin::alone));
    c.start(1);
    c.run(150);
    CHECK(c.leader() != 0);
  }
}

TEST_CASE("a growing node is elected only by peers with which it can commit") {
  cluster c(3);
  c.remember(1, {3, 1}, log_of({1, 1, 2, 3}));
  c.at(1).origin = log_origin::alone;
  c.wipe(2);
  c.wipe(3);
  c.cut(3, 2); // node 2 is needed, but cannot choose its source yet
  c.start_all();
  c.run(40);
  CHECK(c.leader() == 0);
  c.heal();
  c.run(15);
  CHECK(c.raft(1).has_quorum());
  CHECK(c.at(1).origin == log_origin::shared);
}

TEST_CASE("a member under repair stores its term before it copies entries") {
  restored disk;
  disk.members = full_group(3);
  disk.nothing = true;
  disk.set_aside = log_position{3, 70};
  core node{{.self = 2}, std::move(disk)};
  const auto out = node.take_output();
  CHECK(out.state == hard_state{3, forgotten_vote});
  CHECK(out.origin == log_origin::rejoining);
}

TEST_CASE("a member that has copied only part of the data is no source") {
  using part = voter_log::part;
  const data_status rejoining{log_origin::rejoining},
    shared{log_origin::shared};
  std::map<node_id, voter_log> logs{{1, {part::nothing, 0, {}, rejoining}},
                                    {2, {part::all, 2, {2, 9}, rejoining}},
                                    {3, {part::all, 2, {2, 5}, shared}}};
  CHECK(choose_source(logs, {1, 2, 3}).source == 0);
  logs[2].data = shared;
  CHECK(choose_source(logs, {1, 2, 3}).source == 2);
}

TEST_CASE("a former voter's newer log shows that the source is outdated") {
  using part = voter_log::part;
  const auto shared = [](std::set<node_id> voters) {
    return data_status{log_origin::shared, {}, std::move(voters)};
  };
  std::map<node_id, voter_log> logs{
    {1, {part::nothing, 0, {}, {log_origin::rejoining}}},
    {2, {part::some, 0, {2, 9}, shared({1})}},
    {3, {part::all, 2, {2, 5}, shared({1, 2, 3})}}};
  CHECK(choose_source(logs, {1, 2, 3}).block ==
        recovery_block{recovery_block::cause::majority_lost, 2});
  logs[2].data = shared({1, 3});
  CHECK(choose_source(logs, {1, 2, 3}).source == 3);
}

} // namespace lost_majority_test
