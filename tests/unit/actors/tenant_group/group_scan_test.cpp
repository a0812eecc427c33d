// The cursors and subscriptions that a command on a consumer group affects do
// not depend on the slice size.

#include "actors/consumer_group/labels.hpp"
#include "actors/tenant_group/group_scan.hpp"
#include "tests/unit/actors/committed.hpp"

#include <set>

namespace group_scan_test {

using namespace queen;
using namespace queen::domain;
using queen::actors::group_scan;
using test::committed;
using test::second;

namespace {

constexpr time_us now = 1000 * second;

put_group subscription(const std::string& queue, const std::string& group) {
  put_group out;
  out.group.queue = queue;
  out.group.group = group;
  return out;
}

put_cursor cursor(queue_id queue, partition_id partition,
                  const std::string& group) {
  put_cursor out;
  out.queue = queue;
  out.partition = partition;
  out.group = group;
  return out;
}

// Queues a, b and c have two partitions each. Group g has cursors in one
// partition of a and both of c, and a label subscription. Groups f and h are
// bystanders.
struct stored_queues {
  committed rows;
  actors::queue_table queues;

  stored_queues() {
    std::vector<effect> effects;
    for (queue_id id = 1; id <= 3; ++id) {
      put_queue queue;
      queue.queue.id = id;
      queue.queue.name = std::string(1, static_cast<char>('a' + id - 1));
      queues.load(queue.queue);
      effects.emplace_back(queue);
      for (partition_id partition : {id * 2, id * 2 + 1})
        effects.emplace_back(
          ensure_partition{id, partition, "p" + std::to_string(partition)});
      effects.emplace_back(subscription(queue.queue.name, "f"));
      effects.emplace_back(subscription(queue.queue.name, "h"));
    }
    effects.emplace_back(cursor(1, 2, "g"));
    effects.emplace_back(cursor(1, 3, "f"));
    effects.emplace_back(cursor(3, 6, "g"));
    effects.emplace_back(cursor(3, 7, "g"));
    effects.emplace_back(subscription("a", "g"));
    effects.emplace_back(subscription("c", "g"));
    effects.emplace_back(subscription(actors::name_of({"n", ""}), "g"));
    effects.emplace_back(subscription(actors::name_of({"n", "t"}), "f"));
    rows.apply(std::move(effects), now);
  }
};

struct scan_result {
  std::set<std::pair<queue_id, partition_id>> partitions;
  std::multiset<std::string> erased, written;
};

scan_result run_scan(stored_queues& state, group_scan scan,
                     size_t rows_per_step) {
  scan_result out;
  for (int steps = 0;
       !scan.step(state.rows.store(), state.queues, rows_per_step);)
    REQUIRE(++steps < 1000);
  for (auto& partition : scan.take_partitions())
    REQUIRE(
      out.partitions.insert({partition.queue, partition.partition}).second);
  for (auto& effect : scan.take_changes()) {
    auto& change = std::get<change_group>(effect);
    REQUIRE(change.group.group == "g");
    (change.erased ? out.erased : out.written).insert(change.group.queue);
  }
  return out;
}

std::shared_ptr<move_group> move(group_target to) {
  auto out = std::make_shared<move_group>();
  out->group = "g";
  out->to = to;
  return out;
}

const std::string by_label = actors::name_of({"n", ""});

} // namespace

TEST_CASE(
  "deleting a group finds all its cursors and subscriptions, and no others") {
  stored_queues state;
  for (size_t rows : {1000, 40, 17, 1}) {
    auto found = run_scan(state, group_scan{move(group_target::nowhere)}, rows);
    INFO(rows << " rows per step");
    CHECK(found.partitions ==
          std::set<std::pair<queue_id, partition_id>>{{1, 2}, {3, 6}, {3, 7}});
    CHECK(found.erased == std::multiset<std::string>{"a", "c", by_label});
    CHECK(found.written.empty());
  }
}

TEST_CASE("a seek reaches partitions that the group has not read") {
  stored_queues state;
  for (size_t rows : {1000, 1}) {
    auto command = move(group_target::end);
    command->queue = "b";
    auto found = run_scan(state, group_scan{command}, rows);
    CHECK(found.partitions ==
          std::set<std::pair<queue_id, partition_id>>{{2, 4}, {2, 5}});
    CHECK(found.erased.empty());
  }
  auto single = move(group_target::end);
  single->queue = "b";
  single->partition = "p5";
  CHECK(run_scan(state, group_scan{single}, 1000).partitions ==
        std::set<std::pair<queue_id, partition_id>>{{2, 5}});
}

TEST_CASE("a seek creates a subscription for a new group") {
  stored_queues state;
  auto command = move(group_target::end);
  command->queue = "b";
  CHECK(run_scan(state, group_scan{command}, 1000).written ==
        std::multiset<std::string>{"b"});
}

TEST_CASE("a new subscription is written everywhere and moves no cursor") {
  stored_queues state;
  subscribe_group command;
  command.group = "g";
  command.from = 5;
  auto found = run_scan(state, group_scan{command}, 20);
  CHECK(found.partitions.empty());
  CHECK(found.written == std::multiset<std::string>{"a", "c", by_label});
}

} // namespace group_scan_test
