// The logs of two Raft groups can match by index and term and still differ.

#include "cluster.hpp"

namespace history_test {

using namespace queen::raft;
using namespace queen::raft::testing;

namespace {

/// Node 2, with these entries applied.
core follower_with(std::vector<entry> log) {
  options settings;
  settings.self = 2;
  restored from{{3, 0}, 0, 0, full_group(3), std::move(log)};
  from.applied = from.entries.size();
  return core(settings, std::move(from));
}

append_request heartbeat(term_t term, index_t before, term_t before_term,
                         std::vector<entry> entries = {}) {
  return {term, before, before_term, 4, 0, 0, std::move(entries)};
}

} // namespace

TEST_CASE(
  "a follower compares its log with a new leader's before it accepts entries") {
  auto follower = follower_with(log_of({1, 1, 2}));
  follower.step({1, 2, heartbeat(3, 3, 2, {command(3, 4)})});
  auto out = follower.take_output();
  REQUIRE(out.messages.size() == 1);
  auto& response = std::get<append_response>(out.messages[0].body);
  CHECK_FALSE(response.accepted);
  CHECK(response.index == 3);
  CHECK(follower.log().last_index() == 3);
  SECTION("the entries match") {
    follower.step(
      {1, 2, heartbeat(3, 2, 1, {log_of({1, 1, 2})[2], command(3, 4)})});
    CHECK(follower.log().last_index() == 4);
    CHECK_FALSE(follower.take_output().divergence);
  }
  SECTION("the entries differ") {
    auto foreign_append =
      heartbeat(3, 2, 1, {command(2, 3, "other"), command(3, 4)});
    follower.step({1, 2, foreign_append});
    out = follower.take_output();
    REQUIRE(out.divergence);
    CHECK(out.divergence->leader == 1);
    CHECK(out.divergence->index == 3);
    CHECK_FALSE(out.divergence->majority);
    CHECK(out.messages.empty());
    CHECK(follower.log().last_index() == 3);
    // Reported once, and again when a majority turns out to follow that leader.
    follower.tick(5);
    follower.step({1, 2, foreign_append});
    CHECK_FALSE(follower.take_output().divergence);
    follower.tick(15);
    follower.step({1, 2, heartbeat(3, 3, 2)}); // would match on its own
    out = follower.take_output();
    REQUIRE(out.divergence);
    CHECK(out.divergence->majority);
    CHECK(out.divergence->index == 3);
    CHECK(follower.leader() == 0);
  }
  SECTION("the leader has compacted the entry") {
    auto later = heartbeat(3, 3, 2, {command(3, 4)});
    later.done_with = 3;
    follower.step({1, 2, later});
    CHECK(follower.log().last_index() == 4);
  }
  SECTION("appends in flight are not accepted before the comparison") {
    follower.step({1, 2, heartbeat(3, 3, 2, {command(3, 4)})});
    CHECK(follower.log().last_index() == 3);
    // The leader may lose the rejection, and probes again with a heartbeat.
    (void)follower.take_output();
    follower.step({1, 2, heartbeat(3, 2, 1)});
    auto accepted_output = follower.take_output();
    REQUIRE(accepted_output.messages.size() == 1);
    CHECK(std::get<append_response>(accepted_output.messages[0].body).accepted);
  }
}

TEST_CASE("a membership matches the no-op of a forced recovery, and nothing "
          "else") {
  const auto text = bytes(encode(full_group(3)));
  const std::vector<entry> forms{
    {2, 3, entry_kind::members, text},
    {2, 3, entry_kind::noop, text}, // as the survivor holds it
    {2, 3, entry_kind::noop, {}},   // as it arrives
    {2, 3, entry_kind::members, bytes(encode(full_group(2)))},
    {2, 3, entry_kind::command, text}};
  const std::vector<std::string> matches{"yyy--", "yyyy-", "yyyy-", "-yyy-",
                                         "----y"};
  for (size_t own = 0; own < forms.size(); ++own)
    for (size_t sent = 0; sent < forms.size(); ++sent) {
      CAPTURE(own, sent);
      auto log = log_of({1, 1});
      log.push_back(forms[own]);
      auto follower = follower_with(log);
      follower.step({1, 2, heartbeat(3, 2, 1, {forms[sent]})});
      CHECK(!follower.take_output().divergence == (matches[own][sent] == 'y'));
    }
}

TEST_CASE("a heartbeat at the start of the leader's log is not a comparison") {
  auto follower = follower_with(log_of({1, 1, 2}));
  if (GENERATE(false, true))
    follower.step(
      {1, 2, heartbeat(3, 1, 1)}); // asks for an entry that is cut next
  for (auto m : {heartbeat(3, 1, 1), heartbeat(3, 3, 2, {command(3, 4)})}) {
    m.done_with = 1;
    follower.step({1, 2, m});
  }
  CHECK(follower.log().last_index() == 3);
  auto out = follower.take_output();
  REQUIRE_FALSE(out.messages.empty());
  auto& response = std::get<append_response>(out.messages.back().body);
  CHECK_FALSE(response.accepted);
  CHECK(response.index == 3);
}

TEST_CASE("a leader that lacks a committed entry has diverged") {
  auto follower = follower_with(log_of({1, 1, 2}));
  auto late = heartbeat(3, 1, 1, {command(3, 2, "other")});
  late.commit = 1;
  follower.step({1, 2, late});
  auto out = follower.take_output();
  REQUIRE(out.divergence);
  CHECK(out.divergence->index == 2);
  CHECK(follower.leader() == 0);
}

TEST_CASE(
  "a different term at an index that both have committed is a divergence") {
  auto follower = follower_with(log_of({1, 1, 2}));
  follower.step({1, 2, heartbeat(9, 3, 1)});
  auto out = follower.take_output();
  REQUIRE(out.divergence);
  CHECK(out.divergence->index == 3);
  CHECK(follower.term() == 3); // nothing has changed
}

TEST_CASE(
  "a majority continues without the node that has another group's data") {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    cluster c(3, seed);
    c.start_all();
    c.elect(1);
    for (int i = 0; i < 5; ++i)
      c.write(1, "ours");
    // Node 3 restarts with more entries, of higher terms.
    auto others = log_of({1, 2, 3, 4, 5, 6, 7, 8, 9});
    c.crash(3);
    options settings = c.given;
    settings.self = 3;
    restored from{{9, 3}, 0, 0, full_group(3), others};
    from.applied = others.size();
    core foreign_node(settings, std::move(from));
    bool detected = false;
    for (int i = 0; i < 300 && !detected; ++i) {
      foreign_node.tick();
      auto out = foreign_node.take_output();
      detected = out.divergence && out.divergence->majority;
      if (out.state)
        foreign_node.persisted_state();
      if (!out.entries.empty())
        foreign_node.persisted(out.entries.back().term,
                               out.entries.back().index);
      for (auto* messages : {&out.appends, &out.messages})
        for (auto& m : *messages)
          c.net.push_back(std::move(m));
      // Route the messages for node 3 to the foreign node.
      for (size_t k = 0; k < c.net.size();)
        if (c.net[k].to == 3) {
          foreign_node.step(c.net[k]);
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
    CHECK(detected);
    auto l = c.leader();
    REQUIRE((l == 1 || l == 2));
    CHECK(c.at(l).applied.size() >= 6);
  }
}

} // namespace history_test
