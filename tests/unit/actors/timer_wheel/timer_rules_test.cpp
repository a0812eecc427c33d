// Skipped runs, declared schedules and manual fires, through the wheel's state.

#include "actors/domain/cron.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/timer_wheel/manual_fires.hpp"
#include "tests/unit/actors/committed.hpp"

namespace timer_rules_test {

using namespace queen;
using namespace queen::domain;
using queen::test::second;

namespace {

constexpr time_us origin = 6000 * second;

recurrence every(time_us period) {
  recurrence rule;
  rule.every_us = period;
  return rule;
}

recurrence cron(const std::string& line, const std::string& zone = "") {
  recurrence rule;
  rule.cron = line;
  rule.time_zone = zone;
  return rule;
}

/// One recurring timer, whose requests commit immediately.
struct one_timer {
  test::committed log;
  actors::timer_wheel_state state{log.store()};
  time_us now = origin;
  uint8_t last_id = 0;

  timer_record stored() const { return state.stored({{}, "q", "k"}).value(); }

  timer_op named() {
    timer_op op;
    op.queue = "q";
    op.timer_key = "k";
    op.next_id = test::uuid_of(++last_id);
    return op;
  }

  timer_result commit(const transaction& request) {
    auto decision = state.evaluate(request, {0}, now);
    REQUIRE(decision.reason == abort_reason::none);
    state.applied(log.apply(decision.effects, now));
    return decision.results.at(0);
  }

  timer_result ensure(const recurrence& rule,
                      const std::string& payload = "1") {
    transaction request;
    auto& op = request.timers.emplace_back(named());
    op.ensure = true;
    op.recurs = rule;
    op.delay_us = rule.every_us;
    op.message_id = op.next_id;
    op.payload = slice::own(payload);
    return commit(request);
  }

  /// Whether the due run had a message.
  bool fire() {
    transaction request;
    actors::add_fire(request, stored(), named(), now);
    commit(request);
    return !request.pushes.empty();
  }
};

/// The next runs in UTC, as day and time.
std::string runs_after(const recurrence& rule, const char* start, int count) {
  std::string out;
  auto after = parse_iso(start).value();
  for (int i = 0; i < count; ++i) {
    auto run = first_run(rule, after, 0);
    REQUIRE(run);
    after = run->value();
    out += (out.empty() ? "" : " ") + to_iso(after).substr(8, 8);
  }
  return out;
}

} // namespace

TEST_CASE(
  "after a restore, the run for all missed ones has the latest due time") {
  constexpr time_us hour_us = 3'600'000'000;
  recurrence hourly;
  hourly.every_us = hour_us;
  const bool is_cron = GENERATE(false, true);
  const bool is_restored = GENERATE(false, true);
  one_timer timer;
  timer.ensure(is_cron ? cron("@hourly") : hourly);
  const auto stored = timer.stored();
  timer.now = stored.deliver_at + 5 * hour_us + hour_us / 2;
  if (is_restored) {
    auto batch = timer.log.store().new_batch();
    batch->put(key::meta(actors::versions_from_row),
               encode_number(static_cast<uint64_t>(timer.now)));
    REQUIRE(timer.log.store().write(*batch));
  }
  transaction request;
  request.request_id = test::uuid_of(99);
  auto& op = request.timers.emplace_back(timer.named());
  op.fire = true;
  op.message_id = stored.message_id;
  const auto fire =
    actors::with_due_message(request, timer.log.store(), timer.now);
  const auto& message = fire->pushes.at(0);
  CHECK(message.transaction_id ==
        run_transaction_id(stored.txn, stored.deliver_at +
                                         (is_restored ? 5 * hour_us : 0)));
  CHECK((message.message_id != stored.message_id) == is_restored);
  timer.commit(*fire);
  CHECK(timer.stored().deliver_at == stored.deliver_at + 6 * hour_us);
}

TEST_CASE("cron: a wildcard or a step keeps running in the repeated hour") {
  constexpr const char* start = "2026-10-25T00:10:00Z"; // 02:10, first pass
  auto berlin = [&](const char* line) {
    return runs_after(cron(line, "Europe/Berlin"), start, 3);
  };
  CHECK(berlin("*/30 * * * *") == "25T00:30 25T01:00 25T01:30");
  CHECK(berlin("@hourly") == "25T01:00 25T02:00 25T03:00");
  CHECK(berlin("15/30 2 * * *") == "25T00:15 25T00:45 25T01:15");
  CHECK(berlin("0 */2 * * *") == "25T01:00 25T03:00 25T05:00");
  CHECK(berlin("15,45 2 * * *") == "25T00:15 25T00:45 26T01:15");
  // Here the clocks go back by half an hour.
  CHECK(runs_after(cron("*/20 * * * *", "Australia/Lord_Howe"),
                   "2026-04-04T14:30:00Z", 3) == "04T14:40 04T15:10 04T15:30");
}

TEST_CASE("cron: macros and ranges that end on Sunday mean their plain lines") {
  for (auto [line, plain] : {std::pair{"0 9 * * sat-sun", "0 9 * * 0,6"},
                             {"0 9 * * FRI-0", "0 9 * * 5-7"},
                             {"@hourly", "0 * * * *"},
                             {"@daily", "0 0 * * *"},
                             {"@weekly", "0 0 * * 7"},
                             {"@monthly", "0 0 1 * *"},
                             {"@yearly", "0 0 1 1 *"}}) {
    INFO(line);
    CHECK(same_rule(cron(line), cron(plain, "UTC")));
    CHECK(cron_line::parse(line)->uses_extended_syntax());
    CHECK_FALSE(cron_line::parse(plain)->uses_extended_syntax());
  }
  for (auto line :
       {"@reboot", "@", "@daily *", "0 9 * * fri-mon", "5-0 * * * *"})
    CHECK_FALSE(cron_line::parse(line));
}

TEST_CASE("timers: ensure keeps the next run until the rule changes") {
  one_timer timer;
  auto first = timer.ensure(every(100 * second));
  CHECK(first.status == timer_status::scheduled);
  timer.now += 80 * second;
  auto again = timer.ensure(every(100 * second), "2");
  CHECK(again.status == timer_status::kept);
  CHECK(again.deliver_at == first.deliver_at);
  CHECK(again.message_id == first.message_id);
  CHECK(again.txn == first.txn);
  CHECK(timer.stored().payload.view == "2");
  auto changed = timer.ensure(every(50 * second));
  CHECK(changed.status == timer_status::rescheduled);
  CHECK(changed.deliver_at == timer.now + 50 * second);
  CHECK(timer.ensure(cron("@daily")).status == timer_status::rescheduled);
  CHECK(timer.ensure(cron("@daily")).status == timer_status::kept);
  CHECK(timer.ensure(cron("@daily", "Asia/Tokyo")).status ==
        timer_status::rescheduled);
}

TEST_CASE("timers: catchUp none skips a run that is over one period late") {
  one_timer timer;
  auto rule = every(10 * second);
  rule.skips_missed = true;
  rule.count = 2;
  timer.ensure(rule);
  timer.now = origin + 20 * second;
  CHECK_FALSE(is_missed(timer.stored().runs.value(), timer.now));
  timer.now = origin + 95 * second;
  CHECK_FALSE(timer.fire());
  CHECK(timer.stored().deliver_at == origin + 90 * second);
  CHECK(timer.stored().runs.value().run == 1);
  CHECK(timer.fire());
  CHECK(timer.stored().deliver_at == origin + 100 * second);
}

TEST_CASE("timers: catchUp none allows a minute when the period is longer") {
  for (auto rule : {every(3600 * second), cron("@hourly")}) {
    one_timer timer;
    rule.skips_missed = true;
    timer.now = timer.ensure(rule).deliver_at + 60 * second;
    CHECK(timer.fire());
    auto due = timer.stored().deliver_at;
    timer.now = due + 60 * second + 1;
    CHECK_FALSE(timer.fire());
    CHECK(timer.stored().deliver_at == due + 3600 * second);
  }
}

TEST_CASE("timers: manual fires at one instant share no id with any run") {
  one_timer timer;
  timer.now = timer.ensure(every(10 * second)).deliver_at;
  std::set<std::string> ids{run_transaction_id(timer.stored().txn, timer.now)};
  actors::manual_fires fires;
  for (int i = 0; i < 3; ++i) {
    transaction request;
    auto& op = request.timers.emplace_back(timer.named());
    op.fire = op.manual = true;
    auto fired = fires.with_messages(request, timer.log.store(), timer.now);
    CHECK(timer.commit(*fired).txn == fired->pushes.at(0).transaction_id);
    CHECK(ids.insert(fired->pushes.at(0).transaction_id).second);
  }
}

} // namespace timer_rules_test
