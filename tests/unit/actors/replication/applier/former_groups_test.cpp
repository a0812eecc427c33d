// The mark that a deleted queue leaves for each of its consumer groups.

#include "actors/domain/feature_levels.hpp"
#include "actors/replication/applier/former_groups.hpp"
#include "tests/unit/actors/committed.hpp"

namespace former_groups_test {

using namespace queen;
using namespace queen::domain;
namespace former_groups = actors::former_groups;

namespace {

struct subscribed_queue {
  persistence::memory_store store{
    std::make_shared<persistence::memory_volume>(), "test"};
  actors::applier_state state{store};
  format_level level;
  time_us now = 1000 * test::second;
  queue_id id = 0;

  explicit subscribed_queue(format_level written_at) : level(written_at) {
    REQUIRE(state.load());
    create_and_subscribe();
  }

  void apply(const effect& change) {
    REQUIRE(
      state.apply(state.applied_index() + 1, 1, {now, {}, {change}, level}));
    REQUIRE(state.commit());
  }

  void create_and_subscribe() {
    put_queue queue;
    queue.queue.id = ++id;
    queue.queue.name = "q";
    apply(queue);
    put_group subscription;
    subscription.group.queue = "q";
    subscription.group.group = "g";
    apply(subscription);
  }

  void erase() { apply(erase_queue{{}, id, "q"}); }

  bool remembers(const std::string& group) const {
    return former_groups::contains(store, {}, "q", group, now);
  }
};

} // namespace

TEST_CASE("a deleted queue's groups are remembered until they subscribe") {
  subscribed_queue queue{applies_from::former_groups};
  CHECK_FALSE(queue.remembers("g"));
  queue.erase();
  CHECK(queue.remembers("g"));
  CHECK_FALSE(queue.remembers("other"));
  queue.create_and_subscribe();
  CHECK_FALSE(queue.remembers("g"));
}

TEST_CASE("a former group is forgotten ten minutes after the last deletion") {
  subscribed_queue queue{applies_from::former_groups};
  queue.erase();
  queue.now += former_groups::retention_us / 2;
  queue.create_and_subscribe();
  queue.erase();
  queue.now += former_groups::retention_us - 1;
  queue.apply(end_rows{100});
  CHECK(queue.remembers("g"));
  ++queue.now;
  CHECK_FALSE(queue.remembers("g"));
}

TEST_CASE("an expired subscription leaves a mark only for a former group") {
  subscribed_queue queue{former_groups::long_retention_level};
  const bool is_former = GENERATE(true, false);
  queue.erase();
  put_group subscription;
  subscription.group.queue = "q";
  subscription.group.group = "g";
  subscription.group.mode = subscription_mode::from_new;
  subscription.group.since_index = is_former ? former_groups::before_all : 0;
  queue.apply(subscription);
  queue.apply(erase_queue{{}, 0, "q"});
  queue.now += former_groups::long_retention_us - 1;
  CHECK(queue.remembers("g") == is_former);
}

TEST_CASE("former groups are not stored at a level that older nodes apply") {
  subscribed_queue queue{applies_from::former_groups - 1};
  queue.erase();
  CHECK_FALSE(queue.remembers("g"));
}

} // namespace former_groups_test
