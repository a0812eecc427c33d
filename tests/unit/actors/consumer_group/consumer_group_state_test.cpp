// Which pop gets which partition, and when.

#include "actors/consumer_group/claim_round.hpp"
#include "actors/consumer_group/consumer_group_state.hpp"
#include "tests/unit/actors/committed.hpp"

namespace consumer_group_state_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::actors;
using queen::test::second;

namespace {

constexpr time_us start = 1000 * second;

struct group {
  consumer_group_state state;
  time_us now = start;

  group() { state.forget_all(); }
  // A readable line an action.
  std::vector<std::string> next() {
    std::vector<std::string> out;
    for (auto& action : state.next(now))
      out.push_back(std::visit([](auto& a) { return line(a); }, action));
    return out;
  }
  void open(ticket_id ticket, bool wait = false, uint32_t batch = 10,
            uint32_t partitions = 1,
            std::optional<partition_id> only = std::nullopt) {
    pop_limits limits;
    limits.batch = batch;
    limits.partitions = partitions;
    limits.wait = wait;
    limits.deadline = now + 30 * second;
    limits.only = only;
    state.open(ticket, limits);
  }
  void granted(ticket_id ticket, partition_id partition, uint32_t messages) {
    state.claimed(ticket, partition, claims::granted{messages}, now);
  }
  void declined(ticket_id ticket, partition_id partition, time_us again_at = 0,
                bool busy = false) {
    claim_outcome out;
    if (again_at != 0)
      out = claims::not_before{again_at};
    else if (busy)
      out = claims::lease_busy{};
    state.claimed(ticket, partition, out, now);
  }
  void cursor(partition_id partition, offset_t at, time_us leased_until = 0) {
    cursor_record row;
    row.cursor = at;
    if (leased_until) {
      row.lease_id = queen::test::uuid_of(1);
      row.batch_start = at;
      row.batch_end = at + 1;
      row.expires_at = leased_until;
    }
    state.partitions().cursor_moved(partition, row, now);
  }

  static std::string line(const start_claim& a) {
    return std::to_string(a.ticket) + " claims " + std::to_string(a.partition) +
           " for " + std::to_string(a.batch);
  }
  static std::string line(const commit_claims& a) {
    return std::to_string(a.ticket) + " commits";
  }
  static std::string line(const reply_empty& a) {
    return std::to_string(a.ticket) + " is empty";
  }
  static std::string line(const scan_partitions&) { return "scans"; }
  static std::string line(const scan_for_flow&) { return "scans for flow"; }
  static std::string line(const probe_lease&) { return "probes"; }
};

using lines = std::vector<std::string>;

} // namespace

TEST_CASE("pop: nothing to deliver is empty at once, or parks until its end") {
  group g;
  g.open(1);
  CHECK(g.next() == lines{"1 is empty"});
  g.open(2, true);
  CHECK(g.next().empty());
  // No claim is made in the last moments before its deadline.
  CHECK(g.state.next_wakeup() > start + 29 * second);
  CHECK(g.state.next_wakeup() <= start + 30 * second);
  g.now += 30 * second;
  CHECK(g.next() == lines{"2 is empty"});
}

TEST_CASE("pop: the partition that has been claimable longest comes first") {
  group g;
  g.state.partitions().appended(7, 1, start - 2);
  g.state.partitions().appended(3, 1, start - 1);
  g.state.partitions().appended(7, 2, start);
  g.open(1);
  CHECK(g.next() == lines{"1 claims 7 for 10"});
  g.open(2);
  CHECK(g.next() == lines{"2 claims 3 for 10"});
}

TEST_CASE("pop: a push wakes as many waiters as it can feed, oldest first") {
  group g;
  for (ticket_id t : {1, 2, 3})
    g.open(t, true);
  CHECK(g.next().empty());
  g.state.partitions().appended(5, 1, g.now);
  CHECK(g.next() == lines{"1 claims 5 for 10"});
  g.state.partitions().appended(6, 1, g.now);
  CHECK(g.next() == lines{"2 claims 6 for 10"});
  CHECK(g.state.pops().size() == 3);
}

TEST_CASE("pop: a lease with queued work is claimed again once it is free") {
  const bool overtakes_refusal = GENERATE(false, true);
  group g;
  g.state.partitions().appended(5, 1, g.now);
  g.open(1, true);
  CHECK(g.next() == lines{"1 claims 5 for 10"});
  if (overtakes_refusal)
    g.state.partitions().lease_freed(5, g.now);
  g.state.claimed(1, 5, claims::lease_busy{true}, g.now);
  if (!overtakes_refusal) {
    g.now += second / 10;
    CHECK(g.next().empty());
    g.state.partitions().lease_freed(5, g.now);
  }
  CHECK(g.next() == lines{"1 claims 5 for 10"});
}

TEST_CASE("pop: one budget over several partitions, then one commit") {
  group g;
  for (partition_id p : {1, 2, 3})
    g.state.partitions().appended(p, 5, start - 10 + static_cast<time_us>(p));
  g.open(1, false, 8, 2);
  CHECK(g.next() == lines{"1 claims 1 for 8"});
  g.granted(1, 1, 5);
  CHECK(g.next() == lines{"1 claims 2 for 3"});
  g.granted(1, 2, 3);
  CHECK(g.next() == lines{"1 commits"});
}

TEST_CASE("pop: with grants, it does not try a whole backlog of busy leases") {
  const auto grants = GENERATE(0U, 1U, 2U);
  constexpr uint32_t backlog = 100;
  group g;
  for (partition_id p = 1; p <= backlog; ++p)
    g.state.partitions().appended(p, 1, start - 200 + static_cast<time_us>(p));
  g.open(1, false, backlog, backlog);
  uint32_t claims = 0;
  auto last = g.next();
  for (; claims <= backlog && last.at(0).starts_with("1 claims");
       last = g.next()) {
    if (++claims <= grants)
      g.granted(1, claims, 1);
    else
      g.declined(1, claims, 0, true);
  }
  CHECK(last == lines{grants == 0 ? "1 is empty" : "1 commits"});
  CHECK(claims - grants == (grants == 0 ? backlog : 3 * grants + 1));
}

TEST_CASE("pop: busy leases early in a round do not waste its later grants") {
  group g;
  g.state.set_unordered(true);
  for (partition_id p = 1; p <= 7; ++p)
    g.state.partitions().appended(p, 1, start - 10 + static_cast<time_us>(p));
  pop_limits limits;
  limits.batch = limits.partitions = 10;
  limits.bytes = 1000;
  g.state.open(1, limits);
  REQUIRE(g.next().size() == 1);
  g.granted(1, 1, 1);
  REQUIRE(g.next().size() == 6);
  for (partition_id p : {2, 3, 4, 5})
    g.declined(1, p, 0, true);
  for (partition_id p : {6, 7})
    CHECK(g.state.claimed(1, p, claims::granted{1}, g.now));
}

TEST_CASE("pop: one answer does not grow past its bytes") {
  group g;
  for (partition_id p : {1, 2})
    g.state.partitions().appended(p, 5, start);
  pop_limits limits;
  limits.batch = 100;
  limits.partitions = 2;
  limits.bytes = 1000;
  g.state.open(1, limits);
  CHECK(g.next() == lines{"1 claims 1 for 100"});
  g.state.claimed(1, 1, claims::granted{5, 1001}, g.now);
  CHECK(g.next() == lines{"1 commits"});
}

TEST_CASE("pop: what is declined is asked for again when its time comes") {
  group g;
  g.state.partitions().appended(1, 1, g.now);
  g.open(1, true);
  CHECK(g.next() == lines{"1 claims 1 for 10"});
  g.declined(1, 1, start + 5 * second); // leased, or delayed
  CHECK(g.next().empty());
  CHECK(g.state.next_wakeup() == start + 5 * second);
  g.now += 5 * second;
  CHECK(g.next() == lines{"1 claims 1 for 10"});
}

TEST_CASE("pop: a lease that ends early frees its partition") {
  group g;
  g.state.partitions().appended(1, 2, g.now);
  g.cursor(1, 0, start + 60 * second);
  g.open(1, true);
  CHECK(g.next().empty());
  g.cursor(1, 1); // acked in part, and released
  CHECK(g.next() == lines{"1 claims 1 for 10"});
}

TEST_CASE("pop: a partition that is done wakes nobody") {
  group g;
  g.state.partitions().appended(1, 2, g.now);
  g.cursor(1, 2);
  g.open(1);
  CHECK(g.next() == lines{"1 is empty"});
}

TEST_CASE("pop: what is pushed during a claim is not forgotten") {
  group g;
  g.state.partitions().appended(1, 1, g.now);
  g.open(1);
  CHECK(g.next() == lines{"1 claims 1 for 10"});
  g.state.partitions().appended(1, 2, g.now);
  g.declined(1, 1); // it had looked before the push
  CHECK(g.next() == lines{"1 claims 1 for 10"});
}

TEST_CASE("pop: one partition only") {
  group g;
  g.state.partitions().appended(1, 1, g.now);
  g.open(1, false, 10, 1, partition_id{2});
  // It may have what nobody has told of yet: the lease knows.
  auto first = g.next();
  if (first == lines{"1 claims 2 for 10"}) {
    g.declined(1, 2);
    first = g.next();
  }
  CHECK(first == lines{"1 is empty"});
  g.open(2, true, 10, 1, partition_id{2});
  for (auto& l : g.next()) {
    CHECK(l == "2 claims 2 for 10");
    g.declined(2, 2);
  }
  CHECK(g.next().empty());
  g.state.partitions().appended(2, 1, g.now);
  CHECK(g.next() == lines{"2 claims 2 for 10"});
}

TEST_CASE("pop: a client that goes while parked leaves nothing behind") {
  group g;
  g.open(1, true);
  CHECK(g.next().empty());
  CHECK(g.state.cancel(1));
  CHECK(g.state.pops().size() == 0);
  // With a claim out it must be handed back first.
  g.state.partitions().appended(1, 1, g.now);
  g.open(2);
  CHECK(g.next() == lines{"2 claims 1 for 10"});
  CHECK_FALSE(g.state.cancel(2));
}

TEST_CASE("pop: partitions of the store are looked for before it is empty") {
  consumer_group_state state;
  state.partitions().start_scan();
  pop_limits limits;
  limits.batch = 10;
  state.open(1, limits);
  auto actions = state.next(start);
  REQUIRE(actions.size() == 1);
  CHECK(std::holds_alternative<scan_partitions>(actions[0]));
  CHECK(state.partitions().scan().from() == 0);
  CHECK(state.next(start).empty()); // one scan at a time
  state.partitions().scanned(4, 0, 3, start - second, nullptr, start);
  cursor_record done;
  done.cursor = 2;
  state.partitions().scanned(5, 0, 2, start - second, &done, start);
  state.partitions().scan_ended(6, true);
  actions = state.next(start);
  REQUIRE(actions.size() == 1);
  CHECK(std::get<start_claim>(actions[0]).partition == 4);
}

TEST_CASE("pop: what was too much to keep is read again") {
  consumer_group_state state{2};
  state.partitions().start_scan();
  pop_limits limits;
  state.open(1, limits);
  CHECK(std::holds_alternative<scan_partitions>(state.next(start).at(0)));
  state.partitions().scan_ended(100, false);
  for (partition_id id : {7, 8, 9})
    state.partitions().appended(id, 1, start + static_cast<time_us>(id));
  CHECK(state.partitions().scan().from() == 100); // the pass is finished first
  state.partitions().scan_ended(200, true);
  CHECK(state.partitions().scan().from() == 9);
  CHECK(!state.scan_complete());
}

TEST_CASE("a pop of one partition does not scan a large backlog for ever") {
  const bool wait = GENERATE(false, true);
  consumer_group_state state{2};
  state.partitions().scan_ended(0, true);
  for (partition_id id : {7, 8, 9})
    state.partitions().appended(id, 1, start + static_cast<time_us>(id));
  pop_limits limits;
  limits.only = 20;
  limits.wait = wait;
  limits.deadline = start + 30 * second;
  state.open(1, limits);
  const auto actions = state.next(start);
  REQUIRE(actions.size() == (wait ? 0 : 1));
  if (!wait) {
    CHECK(std::holds_alternative<reply_empty>(actions[0]));
    return;
  }
  state.partitions().appended(20, 1,
                              start + 20); // the newest, but it is not dropped
  CHECK(std::get<start_claim>(state.next(start).at(0)).partition == 20);
}

TEST_CASE("pop: the end of a scan hurries nobody who has found something") {
  group g;
  g.state.partitions().start_scan();
  g.state.partitions().appended(7, 9, start);
  g.open(1, false, 10, 1, 7);
  g.open(2, true, 10, 1, 7);
  g.open(3);
  CHECK(g.next() == lines{"1 claims 7 for 10", "scans"});
  SECTION("while it claims") {
    g.state.partitions().scan_ended(8, true);
    CHECK(g.next() == lines{"3 is empty"});
  }
  SECTION("while its commit is on its way") {
    g.granted(1, 7, 9);
    CHECK(g.next() == lines{"1 commits"});
    g.state.partitions().scan_ended(8, true);
    CHECK(g.next() == lines{"3 is empty"});
  }
}

TEST_CASE("pop: a deleted queue leaves no candidate") {
  group g;
  g.state.partitions().appended(1, 1, g.now);
  g.state.forget_all();
  g.open(1);
  CHECK(g.next() == lines{"1 is empty"});
  CHECK(g.state.candidates() == 0);
}

TEST_CASE("pop: who waits for a partition hears of the next one of its name") {
  group g;
  pop_limits limits;
  limits.wait = true;
  limits.deadline = start + 30 * second;
  limits.name = "p";
  limits.only = partition_id{1};
  SECTION("while it waits") {
    g.state.open(1, limits);
    CHECK(g.next().empty());
    g.state.forget_all(); // the queue was deleted
  }
  SECTION("while it claims") {
    g.state.partitions().appended(1, 1, g.now);
    g.state.open(1, limits);
    CHECK(g.next() == lines{"1 claims 1 for 1"});
    g.state.forget_all();
    CHECK_FALSE(g.state.pops().awaits("p"));
    g.declined(1, 1);
  }
  CHECK(g.next().empty());
  CHECK(g.state.pops().unknown_names() == lines{"p"});
  g.state.pops().bind("p", 2); // and made again
  g.state.partitions().appended(2, 1, g.now);
  CHECK(g.next() == lines{"1 claims 2 for 1"});
  CHECK(g.state.pops().unknown_names().empty());
}

TEST_CASE("pop: other options free what a delay held back") {
  group g;
  g.state.partitions().appended(1, 1, g.now);
  g.open(1, true);
  CHECK(g.next() == lines{"1 claims 1 for 10"});
  SECTION("that was declined before") {
    g.declined(1, 1, start + 25 * second);
    CHECK(g.next().empty());
    g.state.partitions().end_delays(g.now);
  }
  SECTION("that is being asked for by the old ones") {
    g.state.partitions().end_delays(g.now);
    g.declined(1, 1, start + 25 * second);
  }
  CHECK(g.next() == lines{"1 claims 1 for 10"});
  g.declined(1, 1, start + 5 * second); // by the new ones
  CHECK(g.next().empty());
}

TEST_CASE("pop: other options end no lease") {
  group g;
  g.state.partitions().appended(1, 2, g.now);
  g.cursor(1, 0, start + 60 * second);
  g.open(1, true);
  g.state.partitions().end_delays(g.now);
  CHECK(g.next().empty());
}

TEST_CASE("pop: who watches a queue learns what it has without a pop") {
  consumer_group_state state;
  CHECK(state.next(start).empty()); // nobody wants to know
  state.watch(true);
  CHECK(state.next(start).size() == 1); // a scan
  CHECK_FALSE(state.scan_complete());
  cursor_record leased;
  leased.lease_id = queen::test::uuid_of(1);
  leased.expires_at = start + 5 * second;
  state.partitions().scanned(4, 0, 3, start, &leased, start);
  state.partitions().scan_ended(5, true);
  CHECK(state.scan_complete());
  CHECK(state.candidates() == 0);
  CHECK(state.next_wakeup() == start + 5 * second);
  state.next(start + 5 * second);
  CHECK(state.candidates() == 1);
}

TEST_CASE(
  "pause: nobody is given anything until it ends, and then all at once") {
  group g;
  g.state.partitions().appended(1, 1, g.now);
  g.state.partitions().appended(2, 1, g.now);
  g.state.pause(true);
  g.open(1, true);
  g.open(2, true, 10, 1, 2);
  g.open(3);
  CHECK(g.next() == lines{"3 is empty"});
  CHECK(g.state.candidates() == 0);
  CHECK_FALSE(g.state.waits());
  g.state.pause(false);
  CHECK(g.next().size() == 2);
}

TEST_CASE("pop: a group that is moved back twice can have its messages") {
  group g;
  g.cursor(1, 0);
  g.cursor(1, 0);
  g.open(1);
  CHECK(g.next() == lines{"1 claims 1 for 10"});
}

TEST_CASE("pop: what an ack holds back comes when its delay is over") {
  group g;
  g.state.partitions().appended(1, 3, g.now);
  g.open(1, true);
  g.next();
  g.granted(1, 1, 3);
  g.next();
  g.state.close(1);
  cursor_record row;
  row.held_until = g.now + 2 * second;
  g.state.partitions().cursor_moved(1, row, g.now);
  g.open(2, true);
  CHECK(g.next().empty());
  CHECK(g.state.next_wakeup() == row.held_until);
  g.now = row.held_until;
  CHECK(g.next() == lines{"2 claims 1 for 10"});
}

TEST_CASE("pop: a delay that may have been shortened is asked for") {
  group g;
  g.state.partitions().appended(1, 3, g.now);
  g.cursor(1, 0, start + 60 * second);
  cursor_record row;
  row.retries = 2;
  row.held_since = g.now;
  row.held_until = g.now + 10 * second;
  g.open(1, true);
  SECTION("the failed message is settled") {
    g.state.partitions().cursor_moved(1, row, g.now);
    CHECK(g.next().empty());
    row.cursor = 1;
    row.retries = 0;
  }
  SECTION("the options change while the ack is in flight") {
    g.state.partitions().end_delays(g.now);
  }
  g.state.partitions().cursor_moved(1, row, g.now);
  CHECK(g.next() == lines{"1 claims 1 for 10"});
  g.declined(1, 1, g.now + second);
  CHECK(g.next().empty());
  CHECK(g.state.next_wakeup() == g.now + second);
}

TEST_CASE("race: the reply to an earlier claim does not decide a later one") {
  group g;
  g.state.partitions().appended(5, 1, g.now);
  g.open(1, true);
  REQUIRE(g.next() == lines{"1 claims 5 for 10"});
  g.state.partitions().appended(5, 2, g.now);
  g.cursor(5, 1);
  g.open(2, true);
  REQUIRE(g.next() == lines{"2 claims 5 for 10"});
  g.declined(1, 5);
  g.declined(2, 5, g.now + second);
  g.now += second;
  CHECK(g.next() == lines{"1 claims 5 for 10"});
}

TEST_CASE("race: a delay ends while the claim's reply is in flight") {
  group g;
  g.state.partitions().appended(5, 1, g.now);
  g.open(1, true);
  REQUIRE(g.next() == lines{"1 claims 5 for 10"});
  g.declined(1, 5, g.now - 1);
  CHECK(g.next() == lines{"1 claims 5 for 10"});
}

TEST_CASE("race: a pop commits although busy leases keep becoming due again") {
  group g;
  for (partition_id p : {1, 2, 3})
    g.state.partitions().appended(p, 1, g.now);
  g.open(1, GENERATE(true, false), 10, 10);
  REQUIRE(g.next() == lines{"1 claims 1 for 10"});
  g.granted(1, 1, 1);
  for (partition_id p : {2, 3, 2}) {
    REQUIRE(g.next() == lines{"1 claims " + std::to_string(p) + " for 9"});
    g.now += 2000;
    g.declined(1, p, 0, true);
  }
  CHECK(g.next() == lines{"1 commits"});
}

TEST_CASE("pop: after its first job, a pop claims the others together") {
  group g;
  g.state.set_unordered(true);
  for (partition_id job = 1; job <= 5; ++job)
    g.state.partitions().appended(job, 1,
                                  start - 10 + static_cast<time_us>(job));
  pop_limits limits;
  limits.batch = limits.partitions = 4;
  limits.bytes = 1000;
  g.state.open(1, limits);
  const auto grant = [&](partition_id job, uint64_t bytes) {
    return g.state.claimed(1, job, claims::granted{1, bytes}, g.now);
  };
  REQUIRE(g.next() == lines{"1 claims 1 for 4"});
  SECTION("as far as its bytes are likely to last") {
    grant(1, 300);
    CHECK(g.next() == lines{"1 claims 2 for 1", "1 claims 3 for 1"});
  }
  SECTION("leaving other pops their share") {
    grant(1, 10);
    g.open(2);
    CHECK(g.next() ==
          lines{"1 claims 2 for 1", "1 claims 3 for 1", "2 claims 4 for 10"});
  }
  SECTION("and jobs that do not fit keep their place in line") {
    grant(1, 10);
    REQUIRE(g.next().size() == 3);
    CHECK(grant(2, 2000));
    CHECK_FALSE(grant(3, 10));
    CHECK(g.next().empty());
    CHECK_FALSE(grant(4, 10));
    CHECK(g.next() == lines{"1 commits"});
    g.open(2);
    CHECK(g.next() == lines{"2 claims 3 for 10"});
  }
}

TEST_CASE("pop: the replies of a round count in the order of its claims") {
  const std::vector<partition_id> claimed{3, 1, 2};
  std::vector<partition_id> arrivals{1, 2, 3};
  claim_round round;
  do {
    for (const auto partition : claimed)
      round.expect(partition);
    std::vector<partition_id> taken;
    for (const auto partition : arrivals) {
      CHECK_FALSE(round.is_complete());
      claim_reply reply;
      reply.partition = partition;
      round.add(reply, [&](auto& next) { taken.push_back(next.partition); });
    }
    CHECK(round.is_complete());
    CHECK(taken == claimed);
  } while (std::next_permutation(arrivals.begin(), arrivals.end()));
}

TEST_CASE(
  "pop: an outcome that ends a long poll without a grant ends it empty") {
  group g;
  g.state.partitions().appended(1, 1, g.now);
  g.open(1, true);
  REQUIRE(g.next().size() == 1);
  g.state.claimed(1, 1, claims::pop_full{}, g.now);
  CHECK(g.next() == std::vector<std::string>{"1 is empty"});
}

} // namespace consumer_group_state_test
