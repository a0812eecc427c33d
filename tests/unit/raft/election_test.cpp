// Elections: thesis, chapters 3.4, 3.6.1, 3.10, 4.2.3, 6.2 and 9.6.

#include "cluster.hpp"

namespace election_test {

using namespace queen::raft;
using namespace queen::raft::testing;

TEST_CASE("three nodes elect one leader, and the others follow it") {
  cluster c(3);
  c.start_all();
  c.run(60);
  auto l = c.leader();
  REQUIRE(l != 0);
  for (node_id id : {1, 2, 3}) {
    CHECK(c.raft(id).leader() == l);
    CHECK(c.raft(id).term() == c.raft(l).term());
    CHECK(c.raft(id).is_leader() == (id == l));
  }
  CHECK(c.raft(l).leads());
}

TEST_CASE("a leader that lives is not replaced") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  auto term = c.raft(1).term();
  c.run(200);
  CHECK(c.leader() == 1);
  CHECK(c.raft(1).term() == term);
}

TEST_CASE("a killed leader is replaced within two election timeouts") {
  size_t late = 0;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    cluster c(3 + seed % 2 * 2, seed);
    c.start_all();
    c.elect(1);
    c.crash(1);
    size_t ticks = 0;
    for (; c.leader() == 0 && ticks < 100; ++ticks)
      c.run(1);
    CHECK(ticks <= 40);
    late += ticks > 20 ? 1 : 0;
  }
  // Here all clocks tick together, so that now and then votes split twice.
  CHECK(late <= 4);
}

TEST_CASE("a split vote ends: timeouts are drawn anew") {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    cluster c(4, seed);
    c.start_all();
    for (node_id id : {1, 2, 3, 4})
      c.expire(id);
    c.settle();
    c.run(100);
    CHECK(c.leader() != 0);
  }
}

TEST_CASE("without a majority nobody leads, and the term stands still") {
  cluster c(3);
  c.start_all();
  c.crash(2);
  c.crash(3);
  c.run(200);
  CHECK(c.leader() == 0);
  CHECK(c.raft(1).term() == 0);
}

TEST_CASE("a vote leaves only after it is durable") {
  cluster c(3);
  c.start_all();
  c.lonely(2);
  auto& r = c.raft(2);
  r.step({1, 2, vote_request{1, 0, 0, false, false}});
  auto out = r.take_output();
  REQUIRE(out.state);
  CHECK(*out.state == hard_state{1, 1});
  CHECK(out.appends.empty());
  REQUIRE(out.messages.size() == 1);
  CHECK(std::get<vote_response>(out.messages[0].body).granted);
}

TEST_CASE("a vote in a term that the node knew already is durable too") {
  cluster c(3);
  c.remember(2, {1, 0}, {});
  c.start(2);
  c.lonely(2);
  c.raft(2).step({1, 2, vote_request{1, 0, 0, false, false}});
  CHECK(c.raft(2).take_output().state == hard_state{1, 1});
}

TEST_CASE("votes of an earlier term do not count") {
  cluster c(3);
  c.remember(1, {3, 0}, {});
  c.start(1);
  c.expire(1);
  auto& r = c.raft(1);
  r.step({2, 1, vote_response{4, true, true}});
  REQUIRE(r.term() == 4);
  for (node_id id : {2, 3})
    r.step({id, 1, vote_response{3, true, false}});
  CHECK_FALSE(r.is_leader());
}

TEST_CASE("a restarted node remembers its vote, and gives no second one") {
  cluster c(3);
  c.remember(2, {1, 1}, {});
  c.start_all();
  c.lonely(2);
  c.raft(2).step({3, 2, vote_request{1, 0, 0, false, false}});
  auto no = c.raft(2).take_output();
  CHECK_FALSE(std::get<vote_response>(no.messages.at(0).body).granted);
  c.raft(2).step({1, 2, vote_request{1, 0, 0, false, false}});
  auto yes = c.raft(2).take_output();
  CHECK(std::get<vote_response>(yes.messages.at(0).body).granted);
}

TEST_CASE("no vote for a log that is behind: a lower last term, or as high and "
          "shorter") {
  cluster c(3);
  c.remember(2, {3, 0}, log_of({1, 2, 2}));
  c.start_all();
  auto asks = [&](index_t index, term_t term) {
    c.start(2);
    c.lonely(2);
    c.raft(2).step({1, 2, vote_request{4, index, term, false, false}});
    auto out = c.raft(2).take_output();
    return std::get<vote_response>(out.messages.at(0).body).granted;
  };
  CHECK_FALSE(asks(9, 1));
  CHECK_FALSE(asks(2, 2));
  CHECK(asks(3, 2));
  CHECK(asks(1, 3));
}

TEST_CASE("a pre-vote changes neither term nor vote of anybody") {
  cluster c(3);
  c.start_all();
  c.lonely(2);
  c.raft(2).step({1, 2, vote_request{1, 0, 0, true, false}});
  auto out = c.raft(2).take_output();
  CHECK_FALSE(out.state);
  CHECK(std::get<vote_response>(out.appends.at(0).body).granted);
  CHECK(c.raft(2).term() == 0);
}

TEST_CASE("a node that was cut off comes back and disturbs nobody") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  auto term = c.raft(1).term();
  c.cut(3);
  c.run(200);
  CHECK(c.raft(3).term() == term);
  c.heal();
  c.run(50);
  CHECK(c.leader() == 1);
  CHECK(c.raft(1).term() == term);
  CHECK(c.raft(3).leader() == 1);
}

TEST_CASE(
  "who hears a leader ignores requests for votes for an election timeout") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  auto term = c.raft(2).term();
  for (int i = 0; i < 10; ++i) {
    c.raft(2).step({3, 2, vote_request{term + 5, 9, term + 4, false, false}});
    CHECK(c.raft(2).term() == term);
    CHECK(c.raft(2).take_output().messages.empty());
    c.raft(2).tick();
  }
  c.raft(2).step({3, 2, vote_request{term + 5, 9, term + 4, false, false}});
  CHECK(c.raft(2).term() == term + 5);
}

TEST_CASE("a leader that a quorum does not answer steps down") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.cut(1);
  c.raft(1).tick(8); // its lease is over
  REQUIRE(c.raft(1).read(1));
  for (int i = 0; i < 20 && c.raft(1).is_leader(); ++i)
    c.tick(1);
  CHECK_FALSE(c.raft(1).is_leader());
  CHECK_FALSE(c.raft(1).propose(bytes("a")));
  c.take(1);
  REQUIRE(c.at(1).reads.size() == 1);
  CHECK_FALSE(c.at(1).reads[0].after);
}

TEST_CASE("a leader hands over at once, to one that has its whole log") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  auto index = c.raft(1).propose(bytes("a"));
  REQUIRE(c.raft(1).transfer(3));
  CHECK_FALSE(c.raft(1).propose(bytes("refused")));
  c.take(1);
  c.settle(); // no time passes
  CHECK(c.leader() == 3);
  CHECK(c.raft(1).role() == role::follower);
  CHECK(c.raft(3).log().commit_index() == *index + 1);
}

TEST_CASE("a leader that may choose hands over to who has most of its log") {
  for (node_id behind : {2, 3}) {
    cluster c(3);
    c.start_all();
    c.elect(1);
    c.cut(behind);
    c.write(1);
    c.heal();
    REQUIRE(c.raft(1).transfer());
    c.take(1);
    c.settle();
    CHECK(c.leader() == 5 - behind);
  }
}

TEST_CASE("a hand-over to one that does not answer is given up") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.crash(3);
  REQUIRE(c.raft(1).transfer(3));
  c.run(11);
  CHECK(c.leader() == 1);
  CHECK(c.raft(1).propose(bytes("a")));
}

TEST_CASE(
  "a leader whose disk stands still hands over to one whose disk works") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.run(3);
  auto index = c.raft(1).propose(bytes("a"));
  c.take(1);
  for (int i = 0; i < 15; ++i) {
    for (node_id id : {1, 2, 3})
      c.tick(id);
    while (!c.net.empty()) {
      c.deliver(0);
      for (node_id id : {2, 3})
        while (!c.at(id).writing.empty())
          c.sync(id);
    }
  }
  REQUIRE(c.leader() != 0);
  CHECK(c.leader() != 1);
  CHECK(c.at(c.leader()).applied.size() > *index);
}

TEST_CASE("only to another voter can a leader hand over") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  CHECK_FALSE(c.raft(1).transfer(1));
  CHECK_FALSE(c.raft(1).transfer(9));
  CHECK_FALSE(c.raft(2).transfer(3));
}

TEST_CASE("a restarted node may have heard a leader, so it keeps silent for an "
          "election timeout") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.crash(2);
  c.start(2);
  auto votes = [&] {
    c.raft(2).step({3, 2, vote_request{9, 9, 9, false, false}});
    return !c.raft(2).take_output().messages.empty();
  };
  c.tick(2, 9);
  CHECK_FALSE(votes());
  CHECK(c.raft(2).role() == role::follower);
  c.tick(2);
  CHECK(votes());
}

TEST_CASE("a higher term does not make a node forget that it heard a leader") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  auto term = c.raft(2).term();
  c.raft(2).step({3, 2, vote_response{term + 1, false, true}});
  CHECK(c.raft(2).term() == term + 1);
  (void)c.raft(2).take_output();
  for (auto next : {term + 1, term + 2}) {
    c.raft(2).step({3, 2, vote_request{next, 9, 9, false, false}});
    CHECK(c.raft(2).take_output().messages.empty());
  }
}

TEST_CASE("a vote counts even when it comes during the next pre-vote") {
  cluster c(3);
  c.start(1);
  c.expire(1);
  auto& r = c.raft(1);
  r.step({2, 1, vote_response{1, true, true}});
  REQUIRE(r.term() == 1);
  r.tick(10);
  REQUIRE(r.role() == role::candidate);
  r.step({2, 1, vote_response{1, true, false}});
  CHECK(r.is_leader());
}

TEST_CASE("no vote makes a node lead the same term again") {
  cluster c(3);
  c.start(1);
  c.expire(1);
  auto again = [&] {
    c.expire(1);
    for (node_id id : {2, 3})
      c.raft(1).step({id, 1, vote_response{1, true, false}});
    return c.raft(1).is_leader();
  };
  c.raft(1).step({2, 1, vote_response{1, true, true}});
  c.raft(1).step({2, 1, vote_response{1, true, false}});
  REQUIRE(c.raft(1).is_leader());
  c.take(1);
  while (!c.at(1).writing.empty())
    c.sync(1);
  SECTION("after it stepped down") {
    c.tick(1, 10);
    REQUIRE_FALSE(c.raft(1).is_leader());
    CHECK_FALSE(again());
  }
  SECTION("after a restart") {
    c.crash(1);
    c.start(1);
    CHECK(c.raft(1).term() == 1);
    CHECK_FALSE(again());
  }
}

TEST_CASE("a leader that was stopped for long knows at once that it is none") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  CHECK(c.raft(1).has_quorum());
  c.raft(1).tick(1000);
  CHECK_FALSE(c.raft(1).is_leader());
  CHECK_FALSE(c.raft(1).has_quorum());
}

TEST_CASE(
  "a follower that was stopped for long hears first what waits for it") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.tick(2, 1000);
  CHECK(c.raft(2).role() == role::follower);
  CHECK_FALSE(c.raft(2).has_quorum());
  SECTION("its leader") {
    c.tick(1, 2);
    c.settle();
    c.tick(2);
    CHECK(c.raft(2).role() == role::follower);
    CHECK(c.raft(2).has_quorum());
  }
  SECTION("nobody") {
    c.tick(2, 2);
    CHECK(c.raft(2).role() == role::candidate);
  }
}

TEST_CASE("a follower has a quorum as long as it hears a leader") {
  cluster c(3);
  c.start_all();
  CHECK_FALSE(c.raft(2).has_quorum());
  c.elect(1);
  CHECK(c.raft(2).has_quorum());
  c.raft(2).tick(10);
  CHECK_FALSE(c.raft(2).has_quorum());
}

TEST_CASE("a leader without a first commit stays only while a link is busy") {
  const int keep_alive_every = GENERATE(1, 5);
  cluster c(3);
  c.start_all();
  c.expire(1);
  auto& leader = c.raft(1);
  leader.step({2, 1, vote_response{1, true, true}});
  leader.step({2, 1, vote_response{1, true, false}});
  REQUIRE(leader.is_leader());
  for (int n = 1; n <= 40; ++n) {
    leader.tick(3);
    if (n > 1 && n % keep_alive_every == 0)
      leader.step({2, 1, keep_alive{1}});
    else
      leader.step({2, 1, append_response{1, true, 0}});
  }
  CHECK(leader.is_leader() == (keep_alive_every == 1));
}

// Removes the message between two nodes from the network.
static message intercept(cluster& c, node_id from, node_id to) {
  const auto found = std::find_if(c.net.begin(), c.net.end(), [&](auto& m) {
    return m.from == from && m.to == to;
  });
  REQUIRE(found != c.net.end());
  auto out = *found;
  c.net.erase(found);
  return out;
}

// Delivers one message, and completes the writes that it causes.
static void receive(cluster& c, const message& m) {
  c.net.push_back(m);
  c.deliver(c.net.size() - 1);
  c.take(m.to);
  while (!c.at(m.to).writing.empty())
    c.sync(m.to);
}

TEST_CASE("a vote that was lost with its disk elects no second leader") {
  enum class arrival : uint8_t { at_once, before_last_vote, after_last_vote };
  const auto arrives = GENERATE(arrival::at_once, arrival::before_last_vote,
                                arrival::after_last_vote);
  cluster c(5);
  c.start_all();
  c.elect(1);
  c.run(5);
  const auto term = c.raft(1).term();
  // Node 2 campaigns, and only node 3 receives its request.
  receive(c, {1, 2, timeout_now{term}});
  const auto late_request = intercept(c, 2, 4);
  receive(c, intercept(c, 2, 3));
  const auto vote = intercept(c, 3, 2);
  if (arrives == arrival::at_once)
    receive(c, vote);
  c.net.clear();
  c.cut(2);
  // Node 3 recovers in the old term, and helps node 5 to win the next one.
  c.wipe(3);
  c.start(3);
  c.run(60);
  REQUIRE_FALSE(c.raft(3).recovery().is_recovering());
  c.cut(4);
  receive(c, {1, 5, timeout_now{term}});
  c.settle();
  REQUIRE(c.leader() == 5);
  REQUIRE(c.raft(5).term() == c.raft(2).term());

  c.heal();
  if (arrives == arrival::before_last_vote)
    receive(c, vote);
  receive(c, late_request);
  receive(c, intercept(c, 4, 2));
  if (arrives == arrival::after_last_vote)
    receive(c, vote);
  c.settle();
  CHECK_FALSE(c.raft(2).is_leader());
}

TEST_CASE("votes that arrive far apart elect a leader once they are repeated") {
  cluster c(5);
  c.start_all();
  c.elect(1);
  c.run(5);
  const auto term = c.raft(1).term();
  receive(c, {1, 2, timeout_now{term}});
  const std::vector requests{intercept(c, 2, 3), intercept(c, 2, 4)};
  c.crash(1);
  c.crash(5);
  for (const auto& request : requests) {
    c.tick(2, 3 * c.given.election_ticks);
    c.net.clear();
    receive(c, request);
    c.settle();
  }
  CHECK(c.leader() == 2);
  CHECK(c.raft(2).term() == term + 1);
}

TEST_CASE("a source skips the terms in which a wiped node campaigned unheard") {
  const auto campaigns = GENERATE(1u, 2u, 3u);
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.run(5);
  const auto term = c.raft(1).term();
  receive(c, {1, 3, timeout_now{term}});
  for (node_id id : {1, 2}) {
    c.crash(id);
    c.start(id);
    c.lonely(id);
  }
  // Node 1 receives the pre-votes, but no request for a vote.
  for (auto count = 1u; count < campaigns; ++count) {
    c.net.clear();
    c.tick(3, 2 * c.given.election_ticks);
    receive(c, intercept(c, 3, 1));
    receive(c, intercept(c, 1, 3));
  }
  REQUIRE(c.at(3).state == hard_state{term + campaigns, 3});
  c.net.clear();
  c.wipe(3);
  c.start(3);
  // Node 1 needs the vote of node 3.
  c.cut(1, 2);
  c.cut(2, 1);
  c.run(40);
  REQUIRE(c.leader() == 1);
  CHECK(c.raft(1).term() == term + campaigns + 1);
  CHECK_FALSE(c.raft(3).recovery().is_recovering());
}

TEST_CASE("a late report does not make a recovering node forget its source") {
  cluster c(3);
  c.start_all();
  c.elect(1);
  c.write(1);
  c.run(5);
  for (node_id id : {1, 2, 3})
    c.crash(id);
  c.net.clear();
  for (node_id id : {2, 3})
    c.at(id).state.vote = forgotten_vote;
  c.start_all();
  c.tick(3);
  const auto report = intercept(c, 3, 2);
  c.crash(3);
  c.net.clear();
  // The report arrives again between any two other events.
  for (int step = 0; step < 500 && !c.raft(1).leads(); ++step) {
    receive(c, report);
    for (node_id id : {1, 2})
      while (!c.at(id).writing.empty())
        c.sync(id);
    if (c.net.empty())
      c.tick(1);
    else
      c.deliver(0);
  }
  CHECK(c.raft(1).leads());
  CHECK_FALSE(c.raft(2).recovery().is_recovering());
}

TEST_CASE("a wiped node that learns of five voters waits for votes to expire") {
  cluster c(full_group(4), 5);
  c.start_all();
  c.elect(1);
  REQUIRE(c.raft(1).propose_members(full_group(5)));
  c.run(5);
  c.wipe(3);
  c.start(3);
  REQUIRE(c.raft(3).members().size() == 4);
  c.tick(3, c.given.election_ticks * 3 / 2);
  for (int step = 0; step < 200 && c.raft(3).members().size() == 4; ++step) {
    while (!c.at(3).writing.empty())
      c.sync(3);
    if (c.net.empty())
      c.tick(1);
    else
      c.deliver(0);
  }
  REQUIRE(c.raft(3).members().size() == 5);
  CHECK(c.raft(3).leader() == 0); // so it sends no keep-alives
  const auto timeouts_in_sync = GENERATE(0u, 2u);
  for (auto left = timeouts_in_sync * c.given.election_ticks; left > 0; --left)
    c.tick(3);
  c.run(c.given.election_ticks);
  CHECK(c.raft(3).recovery().is_recovering());
  c.run(20);
  CHECK_FALSE(c.raft(3).recovery().is_recovering());
  CHECK(c.leader() == 1);
}

TEST_CASE("a node forgets a silent leader even if it cannot campaign") {
  const bool is_voter = GENERATE(true, false);
  const bool is_recovering = GENERATE(true, false);
  const bool has_stalled_disk = GENERATE(true, false);
  CAPTURE(is_voter, is_recovering, has_stalled_disk);
  cluster c(is_voter ? full_group(3) : group_of({1, 2}, {3}), 3);
  if (is_recovering)
    c.wipe(3);
  c.start(3);
  const auto timeout_max = c.given.election_ticks * 3 / 2;
  c.run(timeout_max); // until then, a recovering node ignores leaders

  append_request heartbeat;
  heartbeat.term = 2;
  c.raft(3).step({1, 3, heartbeat});
  c.take(3);
  if (!has_stalled_disk)
    c.settle();
  REQUIRE(c.raft(3).recovery().is_recovering() == is_recovering);

  for (uint32_t tick = 1; tick < c.given.election_ticks; ++tick)
    c.tick(3);
  CHECK(c.raft(3).leader() == 1);
  for (auto tick = c.given.election_ticks; tick <= timeout_max; ++tick)
    c.tick(3);
  CHECK(c.raft(3).leader() == 0);
  c.raft(3).step({1, 3, heartbeat});
  CHECK(c.raft(3).leader() == 1);
}

} // namespace election_test
