// The rules of queues: what configure makes of a queue, and
// what a push makes of one that was never configured.

#include "actors/tenant_group/queue_table.hpp"

#include <catch2/catch.hpp>

namespace queue_table_test {

using namespace queen;
using namespace queen::domain;
using actors::queue_table;

namespace {

configure_queue change(std::vector<option_change> options,
                       bool replace = false) {
  configure_queue out;
  out.queue = "a.b.c";
  out.replace = replace;
  out.options = std::move(options);
  return out;
}

option_change set(const char* name, uint32_t number) {
  return {name, false, number, {}};
}

option_change reset(const char* name) {
  return {name, true, 0, {}};
}

queue_options new_defaults() {
  queue_options options;
  options.retry_limit = no_retry_limit;
  options.retry_delay = 1000;
  options.retry_backoff = 2;
  options.retry_delay_max = 300'000;
  return options;
}

} // namespace

TEST_CASE("configure: the default backoff neither caps nor rejects a delay") {
  queue_table table;
  const auto& options =
    table.configure(change({set("retryDelay", 0)}), 1).record.options;
  CHECK(options.retry_backoff == 1);
  table.configure(change({set("retryDelay", 600'000)}), 2);
  CHECK(options.retry_backoff == 2);
  CHECK(options.retry_delay_max == 600'000);
  table.configure(change({set("retryDelayMax", 5)}), 3);
  table.configure(change({set("leaseTime", 5)}), 4);
  CHECK(options.retry_delay_max == 5);
}

TEST_CASE(
  "the raise gives a queue without a delay the backoff, and only once") {
  queue_table table{serving_level};
  const auto& options = table.ensure({}, "a.b.c", 5).record.options;
  CHECK(options == queue_options{});
  CHECK(table.raise_level(newest_level).size() == 1);
  auto expected = new_defaults();
  expected.retry_limit = 3;
  CHECK(options == expected);
  table.configure(change({set("retryDelay", 0)}), 6);
  CHECK(table.raise_level(newest_level).empty());
  CHECK(options.retry_delay == 0);
}

TEST_CASE("configure: merge keeps what is absent, and null resets") {
  queue_table table;
  auto& first =
    table.configure(change({set("leaseTime", 10), set("retryLimit", 7)}), 5);
  CHECK(first.record.options.lease_time == 10);
  CHECK(first.record.created_at == 5);
  auto& second =
    table.configure(change({reset("retryLimit"), set("windowBuffer", 2)}), 6);
  CHECK(second.record.options.lease_time == 10);
  CHECK(second.record.options.retry_limit == no_retry_limit);
  CHECK(second.record.options.window_buffer == 2);
  CHECK(second.record.created_at == 5);
  CHECK(table.configure(change({reset("leaseTime")}), 7)
          .record.options.lease_time == 300);
}

TEST_CASE("configure: replace begins from the defaults") {
  queue_table table;
  auto labelled = change({set("leaseTime", 10), set("deadLetterQueue", 0)});
  labelled.name_space = "n";
  CHECK(table.configure(labelled, 5).record.name_space == "n");
  auto& now = table.configure(change({set("retryDelay", 5)}, true), 6).record;
  auto expected = new_defaults();
  expected.lease_time = 300;
  expected.retry_delay = 5;
  CHECK(now.options == expected);
  CHECK(now.name_space == "a");
  CHECK(now.task == "b");
}

TEST_CASE("a push makes a queue with a lease of 60 seconds and two labels") {
  queue_table table;
  auto& made = table.ensure({}, "a.b.c", 5).record;
  CHECK(made.options == new_defaults());
  CHECK(made.options.lease_time == 60);
  CHECK(made.name_space == "a");
  CHECK(made.task == "b");
  // Configured later, it keeps what it has.
  CHECK(table.configure(change({set("retryLimit", 1)}), 6)
          .record.options.lease_time == 60);
}

TEST_CASE("what was planned and not used is not planned again") {
  queue_table table;
  table.set_next_ids(7, 9);
  CHECK(table.ensure({}, "a", 5).record.id == 7);
  CHECK(table.erase({}, "a"));
  CHECK_FALSE(table.erase({}, "a"));
  CHECK(table.ensure({}, "a", 5).record.id == 8);
  CHECK(table.by_id(7) == nullptr);
  CHECK(table.plan_partition() == 9);
  CHECK(table.plan_partition() == 10);
}

TEST_CASE("an abandoned queue leaves nothing but its reserved id") {
  const bool reserve = GENERATE(false, true);
  queue_table table;
  const auto id = table.ensure({}, "a.b.c", 5).record.id;
  table.abandon(id, reserve);
  CHECK(table.find({}, "a.b.c") == nullptr);
  CHECK_FALSE(table.has({}, {"a", ""}));
  CHECK_FALSE(table.erasing({}, "a.b.c"));
  auto& created = table.configure(change({}), 6).record;
  CHECK(created.options.lease_time == 300);
  CHECK(created.created_at == 6);
  CHECK((created.id == id) == reserve);
}

TEST_CASE("a reserved id is dropped when nothing refers to it") {
  queue_table table;
  const auto id = table.ensure({}, "a", 5).record.id;
  table.abandon(id, true);
  table.keep_reserved_ids([](auto&, auto&) { return false; });
  CHECK(table.ensure({}, "a", 5).record.id != id);
}

TEST_CASE("tenants have queues and labels of their own") {
  queue_table table;
  uuid other;
  other.bytes[0] = 1;
  table.ensure({}, "a.b", 5);
  table.ensure({}, "a.c", 5);
  table.ensure(other, "a.b", 5);
  auto count = [&](const uuid& tenant, const actors::labels& asked) {
    return table.labelled(tenant, asked, {}, 100).queues.size();
  };
  CHECK(count({}, {}) == 2);
  CHECK(count(other, {}) == 1);
  CHECK(count({}, {"a", ""}) == 2);
  CHECK(count({}, {"", "b"}) == 1);
  CHECK(count({}, {"b", ""}) == 0);
}

TEST_CASE("queues with a label are listed some at a time") {
  queue_table table;
  for (auto name : {"", "a.1", "a.2", "b.1"})
    table.ensure({}, name, 5);
  auto some = table.labelled({}, {"a", ""}, {}, 2); // "" and "a.1"
  CHECK(some.queues.size() == 1);
  CHECK_FALSE(some.done);
  some = table.labelled({}, {"a", ""}, some.last, 2);
  CHECK(some.queues.size() == 1);
  CHECK(some.done);
}

} // namespace queue_table_test
