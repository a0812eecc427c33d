// The options of unordered queues, and the names of their partitions.

#include "actors/domain/operations.hpp"
#include "actors/tenant_group/job_names.hpp"

#include <catch2/catch.hpp>

namespace job_queue_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

namespace {

configure_queue change(std::vector<option_change> options,
                       bool replace = false) {
  return {{}, "jobs", replace, {}, {}, std::move(options), {}};
}

option_change set(const char* name, uint32_t number, double real = 0) {
  return {name, false, number, {}, real};
}

option_change reset(const char* name) {
  return {name, true, 0, {}};
}

const auto unordered = set("unordered", 1);

push_item push(const char* queue, const char* transaction_id) {
  push_item item;
  item.queue = queue;
  item.partition = "acme";
  item.transaction_id = transaction_id;
  return item;
}

} // namespace

// -- options ------------------------------------------------------------------

TEST_CASE("job options: a new or replaced queue gets the job defaults") {
  queue_table table;
  auto expected = table.options_after(change({}));
  expected.unordered = expected.retention_enabled = true;
  expected.completed_retention_seconds = 3600;
  expected.idle_partition_seconds = 60;
  expected.retry_limit = 19;
  expected.retry_jitter = 0.2;
  expected.delivery_limit = 5;
  CHECK(table.options_after(change({unordered})) == expected);
  table.configure(change({set("retryLimit", 9)}), 1);
  CHECK(table.options_after(change({unordered}, true)) == expected);
}

TEST_CASE("job options: a merge to unordered adds only two limits") {
  queue_table table;
  auto expected = table.configure(change({}), 1).record.options;
  expected.unordered = true;
  expected.retry_limit = 19;
  CHECK(table.options_after(
          change({unordered, set("idlePartitionSeconds", 0)})) == expected);
  expected.idle_partition_seconds = 60;
  CHECK(table.options_after(change({unordered})) == expected);
}

TEST_CASE("job options: null resets an option to the job default") {
  queue_table table;
  table.configure(change({unordered, set("retryBackoff", 0, 1.5)}), 1);
  CHECK(table.options_after(change({})).retry_backoff == 1.5);
  CHECK(table.options_after(change({reset("retryBackoff")})).retry_backoff ==
        2);
  CHECK_FALSE(table.options_after(change({reset("unordered")})).unordered);
}

TEST_CASE("job options: retryDelay 0 turns off only the default backoff") {
  queue_table table;
  auto command = change({unordered, set("retryDelay", 0)});
  CHECK(table.options_after(command).retry_backoff == 1);
  command.options.push_back(set("retryBackoff", 3));
  CHECK(table.options_after(command).retry_backoff == 3);
}

TEST_CASE("job options: only values other than the default need level 7") {
  const auto check_level = [](const option_change& option, int expected) {
    INFO(option.name);
    queue_table table{serving_level};
    const auto configure = change({option});
    const put_queue stored{table.configure(configure, 1).record, false};
    CHECK(level_needed(log_entry{1, {}, {stored}}) == expected);
  };
  for (const auto& option :
       {unordered, set("idlePartitionSeconds", 60), set("retryBackoff", 2),
        set("retryDelayMax", 0), set("retryJitter", 0, 0.5),
        set("maxStoredBytes", 1 << 20), set("maxStoredBytes", 0, 1e12)}) {
    check_level(option, 7);
    check_level(reset(option.name.c_str()), 1);
  }
  for (const auto& option :
       {set("unordered", 0), set("idlePartitionSeconds", 0),
        set("retryBackoff", 1), set("retryDelayMax", week_ms),
        set("retryJitter", 0), set("maxStoredBytes", 0)})
    check_level(option, 1);
}

// -- names --------------------------------------------------------------------

TEST_CASE("job names: only pushes to an unordered queue are renamed") {
  queue_table table;
  table.configure(change({unordered}), 1);
  transaction request;
  request.pushes = {push("other", "1"), push("jobs", "replayed")};
  request.pushes[1].exact_partition = true;
  CHECK_FALSE(with_job_partitions(request, table));
  request.pushes.push_back(push("jobs", "invoice-7"));
  request.pushes.push_back(push("jobs", ""));
  request.pushes[3].message_id = uuid{{1}};
  const auto named = with_job_partitions(request, table);
  REQUIRE(named);
  CHECK(named->pushes[0].partition == "acme");
  CHECK(named->pushes[1].partition == "acme");
  CHECK(named->pushes[2].partition == "acme/invoice-7");
  CHECK(named->pushes[3].partition == "acme/" + to_string(uuid{{1}}));
}

TEST_CASE("job names: a timer is checked for the name that it will get") {
  queue_table table;
  table.configure(change({unordered}), 1);
  transaction request;
  auto& timer = request.timers.emplace_back();
  timer.queue = "jobs";
  timer.partition = "p";
  timer.txn = std::string(name_bytes_max - 2, 'x');
  CHECK_FALSE(find_overlong_timer(request, table));
  timer.recurs.emplace(); // each run appends its time
  CHECK(find_overlong_timer(request, table).has_value());
  timer.recurs.reset();
  timer.txn += 'x';
  CHECK(find_overlong_timer(request, table).has_value());
  timer.queue = "other";
  CHECK_FALSE(find_overlong_timer(request, table));
}

} // namespace job_queue_test
