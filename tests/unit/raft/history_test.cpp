// Logs of two groups: they may match by index and term, and differ.

#include "cluster.hpp"

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

/// Node 2, which has applied these.
core with(std::vector<entry> log) {
  options mine;
  mine.self = 2;
  restored from{{3, 0}, 0, 0, full_group(3), std::move(log)};
  from.applied = from.entries.size();
  return core(mine, std::move(from));
}

append_request heartbeat(term_t term, index_t before, term_t before_term,
                         std::vector<entry> entries = {}) {
  return {term, before, before_term, 4, 0, 0, std::move(entries)};
}

} // namespace

TEST_CASE("what a new leader and this node have is compared before anything is "
          "taken") {
  auto r = with(log_of({1, 1, 2}));
  r.step({1, 2, heartbeat(3, 3, 2, {command(3, 4)})});
  auto out = r.take_output();
  REQUIRE(out.messages.size() == 1);
  auto& asks = std::get<append_answer>(out.messages[0].what);
  CHECK_FALSE(asks.accepted);
  CHECK(asks.index == 3);
  CHECK(r.last_index() == 3);
  SECTION("it is the same") {
    r.step({1, 2, heartbeat(3, 2, 1, {log_of({1, 1, 2})[2], command(3, 4)})});
    CHECK(r.last_index() == 4);
    CHECK_FALSE(r.take_output().differs);
  }
  SECTION("it is not") {
    auto strange = heartbeat(3, 2, 1, {command(2, 3, "other"), command(3, 4)});
    r.step({1, 2, strange});
    out = r.take_output();
    REQUIRE(out.differs);
    CHECK(out.differs->leader == 1);
    CHECK(out.differs->index == 3);
    CHECK_FALSE(out.differs->majority);
    CHECK(out.messages.empty());
    CHECK(r.last_index() == 3);
    // Said once, until it is clear that others follow that leader.
    r.tick(5);
    r.step({1, 2, strange});
    CHECK_FALSE(r.take_output().differs);
    r.tick(15);
    r.step({1, 2, heartbeat(3, 3, 2)}); // which alone would fit
    out = r.take_output();
    REQUIRE(out.differs);
    CHECK(out.differs->majority);
    CHECK(out.differs->index == 3);
    CHECK(r.leader() == 0);
  }
  SECTION("the leader has it no longer in memory") {
    auto later = heartbeat(3, 3, 2, {command(3, 4)});
    later.done_with = 3;
    r.step({1, 2, later});
    CHECK(r.last_index() == 4);
  }
  SECTION("what was on its way is not taken before") {
    r.step({1, 2, heartbeat(3, 3, 2, {command(3, 4)})});
    CHECK(r.last_index() == 3);
    // What it got before may be lost, and is looked for from a heartbeat on.
    (void)r.take_output();
    r.step({1, 2, heartbeat(3, 2, 1)});
    auto fits = r.take_output();
    REQUIRE(fits.messages.size() == 1);
    CHECK(std::get<append_answer>(fits.messages[0].what).accepted);
  }
}

TEST_CASE("a heartbeat from where the leader's log begins is no comparison") {
  auto r = with(log_of({1, 1, 2}));
  if (GENERATE(false, true))
    r.step({1, 2, heartbeat(3, 1, 1)}); // asks for an entry that is cut next
  for (auto m : {heartbeat(3, 1, 1), heartbeat(3, 3, 2, {command(3, 4)})}) {
    m.done_with = 1;
    r.step({1, 2, m});
  }
  CHECK(r.last_index() == 3);
  auto out = r.take_output();
  REQUIRE_FALSE(out.messages.empty());
  auto& asks = std::get<append_answer>(out.messages.back().what);
  CHECK_FALSE(asks.accepted);
  CHECK(asks.index == 3);
}

TEST_CASE("a leader has whatever is committed here") {
  auto r = with(log_of({1, 1, 2}));
  auto late = heartbeat(3, 1, 1, {command(3, 2, "other")});
  late.commit = 1;
  r.step({1, 2, late});
  auto out = r.take_output();
  REQUIRE(out.differs);
  CHECK(out.differs->index == 2);
  CHECK(r.leader() == 0);
}

TEST_CASE("another term where both have committed is another history") {
  auto r = with(log_of({1, 1, 2}));
  r.step({1, 2, heartbeat(9, 3, 1)});
  auto out = r.take_output();
  REQUIRE(out.differs);
  CHECK(out.differs->index == 3);
  CHECK(r.term() == 3); // nothing has changed
}

TEST_CASE("a majority goes on without the node whose data is another group's") {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    cluster c(3, seed);
    c.start_all();
    c.elect(1);
    for (int i = 0; i < 5; ++i)
      c.write(1, "ours");
    // It comes back with more entries, of higher terms.
    auto others = log_of({1, 2, 3, 4, 5, 6, 7, 8, 9});
    c.crash(3);
    options mine = c.given;
    mine.self = 3;
    restored from{{9, 3}, 0, 0, full_group(3), others};
    from.applied = others.size();
    core stranger(mine, std::move(from));
    bool told = false;
    for (int i = 0; i < 300 && !told; ++i) {
      stranger.tick();
      auto out = stranger.take_output();
      told = out.differs && out.differs->majority;
      if (out.state)
        stranger.persisted_state();
      if (!out.entries.empty())
        stranger.persisted(out.entries.back().term, out.entries.back().index);
      for (auto* all : {&out.appends, &out.messages})
        for (auto& m : *all)
          c.net.push_back(std::move(m));
      // What the others say to node 3 goes to the stranger.
      for (size_t k = 0; k < c.net.size();)
        if (c.net[k].to == 3) {
          stranger.step(c.net[k]);
          c.drop(k);
        } else {
          ++k;
        }
      for (node_id id : {1, 2})
        c.tick(id);
      for (bool idle = false; !idle;) {
        idle = true;
        for (node_id id : {1, 2})
          while (!c.at(id).writing.empty()) {
            idle = false;
            c.sync(id);
          }
        for (size_t k = 0; k < c.net.size();)
          if (c.net[k].to == 3) {
            ++k;
          } else {
            idle = false;
            c.deliver(k);
          }
      }
    }
    CHECK(told);
    auto l = c.leader();
    REQUIRE((l == 1 || l == 2));
    CHECK(c.at(l).applied.size() >= 6);
  }
}
