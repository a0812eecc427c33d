#include "actors/domain/rows.hpp"
#include "net/metrics/backlog_scan.hpp"
#include "net/metrics/history_recorder.hpp"
#include "persistence/store/write_behind.hpp"
#include "tests/support/memory_store.hpp"

#include <catch2/catch.hpp>

#include <future>

namespace usage_test {

using namespace queen;
using namespace queen::net;

namespace {

const domain::uuid tenant = domain::default_tenant();

std::unique_ptr<persistence::store> new_store() {
  return std::make_unique<persistence::memory_store>(
    std::make_shared<persistence::memory_volume>(), "history");
}

domain::transaction pushes(const std::string& queue, size_t count) {
  domain::transaction out;
  out.tenant = tenant;
  out.kind = domain::request_kind::push;
  out.pushes.resize(count);
  for (auto& item : out.pushes)
    item.queue = queue;
  return out;
}

domain::transaction_reply successful_reply(size_t pushed, size_t acked = 0) {
  domain::transaction_reply out;
  out.pushes.resize(pushed);
  out.acks.resize(acked);
  for (auto& item : out.acks)
    item.success = true;
  return out;
}

domain::pop_reply batch(const std::string& queue, domain::partition_id id,
                        std::vector<domain::time_us> created) {
  domain::popped_partition item;
  item.queue = queue;
  item.id = id;
  for (auto created_at : created)
    item.messages.emplace_back().created_at = created_at;
  domain::pop_reply out;
  out.partitions.push_back(std::move(item));
  return out;
}

domain::pop pop_of(const std::string& queue, const std::string& group) {
  domain::pop out;
  out.tenant = tenant;
  out.queue = queue;
  out.group = group;
  return out;
}

period minute(int64_t start_minute, const std::string& queue, uint64_t pushed) {
  period out;
  out.start_minute = start_minute;
  out.minutes = 1;
  out.rows[{tenant, queue, {}}][metric::push_messages] = pushed;
  return out;
}

} // namespace

TEST_CASE("a push counts for its queue, excluding duplicates") {
  auto store = new_store();
  request_counters counter;
  auto reply = successful_reply(3);
  reply.pushes[1].duplicate = true;
  counter.record_reply(pushes("a", 3), reply, {*store});
  const auto row = counter.rows().at({tenant, "a", {}});
  CHECK(row[metric::push_requests] == 1);
  CHECK(row[metric::push_messages] == 2);
  CHECK(row[metric::transactions] == 0);
}

TEST_CASE("transaction facts merge consecutive pushes, and skip a repeat") {
  auto command = pushes("a", 4);
  command.pushes[2].queue = "b";
  auto reply = successful_reply(4);
  const auto facts = facts_of(command, reply).value();
  REQUIRE(facts.runs() == 3);
  CHECK(facts.pushes[0].stored == 2);
  CHECK(facts.pushes[1].queue == "b");
  reply.first_request_id.bytes[0] = 1;
  CHECK_FALSE(facts_of(command, reply));
}

TEST_CASE("the cache of queue names is bounded") {
  const auto store = new_store();
  partition_queue_cache cache;
  const auto queue_of = [&](domain::partition_id id) {
    transaction_facts facts;
    facts.acks.emplace_back().partition = id;
    REQUIRE(cache.name_queues(facts, *store));
    return facts.acks[0].queue;
  };
  constexpr auto capacity = partition_queue_cache::capacity;
  for (domain::partition_id id = 1; id <= capacity; ++id)
    cache.insert(id, "a");
  CHECK(queue_of(1) == "a");
  cache.insert(capacity + 1, "b");
  CHECK(queue_of(capacity + 1) == "b");
  CHECK(queue_of(1).empty());
}

TEST_CASE("an aborted transaction is not counted") {
  auto store = new_store();
  request_counters counter;
  auto reply = successful_reply(3);
  reply.reason = domain::abort_reason::duplicate;
  counter.record_reply(pushes("a", 3), reply, {*store});
  CHECK(counter.rows().empty());
}

TEST_CASE(
  "a pop records time in queue, and its ack is attributed to the same queue") {
  auto store = new_store();
  request_counters counter;
  counter.record_reply(pop_of("a", "g"), batch("a", 7, {1'000'000, 3'000'000}),
                       {*store, {5, 5'000'000}});
  domain::transaction acks;
  acks.tenant = tenant;
  acks.kind = domain::request_kind::ack;
  acks.acks.resize(2);
  for (auto& item : acks.acks) {
    item.partition = 7;
    item.group = "g";
  }
  acks.acks[1].status = domain::ack_status::failed;
  counter.record_reply(acks, successful_reply(0, 2), {*store});
  const auto row = counter.rows().at({tenant, "a", "g"});
  CHECK(row[metric::pop_messages] == 2);
  CHECK(row[metric::lag_ms] == 6000);
  CHECK(row[metric::lag_max_ms] == 4000);
  CHECK(row[metric::ack_requests] == 1);
  CHECK(row[metric::ack_success] == 1);
  CHECK(row[metric::ack_failed] == 1);
}

TEST_CASE("an ack counts every message that it completes") {
  auto store = new_store();
  request_counters counter;
  counter.record_reply(pop_of("a", "g"), batch("a", 7, {1, 1, 1}), {*store});
  domain::transaction ack;
  ack.tenant = tenant;
  ack.acks.emplace_back().partition = 7;
  ack.acks[0].group = "g";
  auto reply = successful_reply(0, 1);
  reply.acks[0].also_completed = 2;
  counter.record_reply(ack, reply, {*store});
  CHECK(counter.rows().at({tenant, "a", "g"})[metric::ack_success] == 3);
}

TEST_CASE("queues beyond the row limit share one row") {
  usage_counter counter;
  for (size_t i = 0; i < usage_counter::rows_max + 10; ++i)
    counter.count(
      *facts_of(pushes("q" + std::to_string(i), 1), successful_reply(1)));
  CHECK(counter.rows().size() == usage_counter::rows_max + 1);
  CHECK(counter.rows().at({tenant, {}, {}})[metric::push_messages] == 10);
}

TEST_CASE("a period survives a round trip, and truncated bytes are rejected") {
  auto item = minute(29'000'000, "a", 5);
  std::array<uint64_t, node_gauge_count> sample{};
  sample[3] = 300;
  item.machine.add(sample);
  auto bytes = encode(item);
  auto decoded = decode_period(bytes);
  REQUIRE(decoded);
  CHECK(decoded->start_minute == item.start_minute);
  CHECK(decoded->rows == item.rows);
  CHECK(decoded->machine.gauges == item.machine.gauges);
  for (size_t size = 0; size < bytes.size(); ++size)
    CHECK_FALSE(decode_period(std::string_view{bytes}.substr(0, size)));
}

TEST_CASE("the history sums minutes into the requested buckets") {
  metrics_history history{new_store()};
  const int64_t hour = 60 * 480'000;
  for (int64_t m = 0; m < 150; ++m)
    REQUIRE(history.append(minute(hour + m, "a", 1)));
  history_request request;
  request.from = hour;
  request.to = hour + 200;
  request.tenant = tenant;
  auto count = [&](uint32_t bucket) {
    request.bucket = bucket;
    std::vector<uint64_t> out;
    for (auto& item : history.read(request, minute(hour + 150, "a", 7)))
      out.push_back(item.rows.at({tenant, "a", {}})[metric::push_messages]);
    return out;
  };
  CHECK(count(60) == std::vector<uint64_t>{60, 60, 37});
  CHECK(count(60) == std::vector<uint64_t>{60, 60, 37}); // from cached hours
  CHECK(count(1).size() == 151);
  request.queue = "b";
  for (auto& item : history.read(request, {}))
    CHECK(item.rows.empty());
}

TEST_CASE("a minute that is split by a restart is merged") {
  metrics_history history{new_store()};
  REQUIRE(history.append(minute(100, "a", 1)));
  REQUIRE(history.append(minute(100, "a", 2)));
  history_request request;
  request.from = 100;
  request.to = 101;
  request.tenant = tenant;
  auto periods = history.read(request, minute(101, "a", 0));
  REQUIRE(periods.size() == 1);
  CHECK(periods[0].minutes == 1);
  CHECK(periods[0].rows.at({tenant, "a", {}})[metric::push_messages] == 3);
}

TEST_CASE("a reader waits for a minute that is being appended") {
  metrics_history history{new_store()};
  history.begin_append();
  auto stored = std::async(std::launch::async, [&] {
    return history.finish_append(minute(100, "a", 1));
  });
  history_request request;
  request.from = 100;
  request.to = 102;
  request.tenant = tenant;
  auto periods = history.read(request, minute(101, "a", 0));
  REQUIRE(stored.get());
  REQUIRE(periods.size() == 2);
  CHECK(periods[0].rows.at({tenant, "a", {}})[metric::push_messages] == 1);
}

TEST_CASE("the busiest rows are kept and the others are summed") {
  usage_map rows;
  for (uint64_t i = 1; i <= 10; ++i)
    rows[{tenant, "q" + std::to_string(i), {}}][metric::push_messages] = i;
  keep_busiest(rows, 3);
  CHECK(rows.size() == 4);
  CHECK(rows.count({tenant, "q10", {}}) == 1);
  CHECK(rows.at({tenant, {}, {}})[metric::push_messages] == 28);
}

TEST_CASE("an ack whose queue is only on disk is counted in the background") {
  auto backing = new_store();
  const auto rows = backing->new_batch();
  rows->put(domain::key::owner(7), domain::encode_number(3));
  rows->put(domain::key::queue_by_id(3),
            domain::encode(domain::queue_address{tenant, "a"}, newest_level));
  REQUIRE(backing->write(*rows));
  const persistence::write_behind store{std::move(backing), 1024};
  std::vector<std::function<void()>> tasks;
  request_counters counter;
  counter.run_with([&](auto task) { tasks.push_back(std::move(task)); });
  domain::transaction ack;
  ack.tenant = tenant;
  ack.acks.emplace_back().partition = 7;
  ack.acks[0].group = "g";
  constexpr auto limit = request_counters::deferred_runs_max;
  for (size_t i = 0; i <= limit; ++i)
    counter.record_reply(ack, successful_reply(0, 1), {store});
  CHECK_FALSE(counter.rows().contains({tenant, "a", "g"}));
  REQUIRE(tasks.size() == 1);
  std::exchange(tasks, {}).front()();
  CHECK(tasks.empty());
  CHECK(counter.rows().at({tenant, "a", "g"})[metric::ack_success] == limit);
  CHECK(counter.totals()[metric::ack_success] == limit + 1);
}

TEST_CASE("a completed minute moves to the history and stays in the totals") {
  const auto store = new_store();
  const auto history = std::make_shared<metrics_history>(new_store());
  request_counters counter;
  history_recorder recorder{counter, history, [](auto write) { write(); }, 100};
  counter.record_reply(pushes("a", 3), successful_reply(3), {*store});
  recorder.add_sample(100, {});
  CHECK_FALSE(history->minute(100));
  recorder.add_sample(101, {});
  CHECK(history->minute(100).value().rows == recorder.last_minute());
  CHECK(recorder.last_minute().at({tenant, "a", {}})[metric::push_messages] ==
        3);
  CHECK(counter.rows().empty());
  CHECK(counter.totals()[metric::push_messages] == 3);
}

} // namespace usage_test
