#include "actors/replication/raft/status_publisher.hpp"
#include "tests/unit/actors/replication/raft/single_voter.hpp"

#include <catch2/catch.hpp>

namespace status_publisher_test {

using namespace queen;

TEST_CASE("a leader change is reported once, and the commit index each time") {
  const test::single_voter node;
  actors::status_publisher publisher{node.wiring};
  const auto& status = *node.wiring.status;
  node.sync();
  CHECK(publisher.publish_leader(true));
  CHECK(status.leader == 1);
  CHECK(status.term == 1);
  CHECK(status.quorum);
  const auto index =
    node.wiring.core->propose(std::make_shared<std::string>("x"));
  REQUIRE(index);
  node.sync();
  CHECK_FALSE(publisher.publish_leader(true));
  CHECK(status.commit == *index);
  CHECK(publisher.publish_leader(false));
}

TEST_CASE("the log names why a leader has stepped down") {
  const auto [self, is_voter, term, cause] =
    GENERATE(table<raft::node_id, bool, raft::term_t, std::string>(
      {{1, true, 5, "it lost contact with a majority"},
       {1, false, 5, "it was removed from the voters"},
       {2, true, 5, "it was silent for an election timeout"},
       {1, true, 6, "a newer term has started"}}));
  CHECK(actors::report_leader(0, self, is_voter, {1, 5}, {0, term}) ==
        "group 0: node 1 is no longer the leader: " + cause);
}

TEST_CASE("a node is caught up once it has applied what is committed") {
  const test::single_voter node;
  actors::status_publisher publisher{node.wiring};
  node.sync();
  publisher.publish_progress();
  CHECK_FALSE(node.wiring.status->caught_up);
  publisher.publish_applied(node.wiring.core->log().commit_index());
  CHECK(node.wiring.status->caught_up);
}

TEST_CASE("a learner counts as a peer") {
  const test::single_voter node;
  actors::status_publisher publisher{node.wiring};
  publisher.publish_members({{1, {}}});
  CHECK_FALSE(node.wiring.status->has_peers);
  publisher.publish_members({{1, {}}, {2, {false, "", ""}}});
  CHECK(node.wiring.status->has_peers);
}

} // namespace status_publisher_test
