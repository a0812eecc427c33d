// Listings of queues, groups, messages and keys from committed rows.

#include "actors/query/depth.hpp"
#include "actors/query/keys.hpp"
#include "actors/query/messages.hpp"
#include "tests/unit/actors/committed.hpp"

namespace browse_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::actors;
using queen::test::second;
using queen::test::uuid_of;

namespace {

constexpr time_us begin = 1000 * second;

stored_message message(uint8_t id) {
  stored_message out;
  out.message_id = uuid_of(id);
  out.transaction_id = "t" + std::to_string(id);
  out.payload = slice::own(std::to_string(id));
  return out;
}

/// Queue `shop` has partitions a (messages 1 to 3) and b (message 4). Group g
/// has consumed message 1 and leased message 2.
struct shop : test::committed {
  shop() {
    queue_record queue;
    queue.id = 1;
    queue.tenant = default_tenant();
    queue.name = "shop";
    apply({put_queue{queue}, ensure_partition{1, 10, "a"},
           ensure_partition{1, 11, "b"},
           append{1, 10, {message(1), message(2), message(3)}}},
          begin);
    apply({append{1, 11, {message(4)}}}, begin + second);
    cursor_record cursor;
    cursor.cursor = 1;
    cursor.lease_id = uuid_of(99);
    cursor.batch_start = 1;
    cursor.batch_end = cursor.seen_below = 2;
    cursor.expires_at = begin + 60 * second;
    apply({put_cursor{1, 10, "g", cursor, {}}}, begin + second);
  }
  queue_record queue() {
    return *queries::queue_named(store(), default_tenant(), "shop");
  }
};

} // namespace

TEST_CASE("lag counts every unconsumed message, leased or not") {
  shop state;
  auto now = begin + 10 * second;
  std::string summary;
  queries::each_position(state.store(), now, state.queue(), "g", std::nullopt,
                         [&](const queries::position& pos) {
                           summary += std::string{pos.name} + " " +
                                      std::to_string(pos.pending()) + "/" +
                                      std::to_string(pos.leased_messages()) +
                                      " ";
                           CHECK(queries::lag_us(state.store(), now, 1, pos) ==
                                 (pos.has_cursor ? 10 : 9) * second);
                         });
  CHECK(summary == "a 2/1 b 1/0 ");
  auto groups = actors::readers_of(state.store(), state.queue());
  REQUIRE(groups.size() == 1);
  CHECK(groups.begin()->first == "g");
}

TEST_CASE("depth counts partitions that a group never read") {
  shop state;
  auto depth = queries::depth_of(state.store(), begin + 2 * second,
                                 state.queue(), std::string{"g"});
  REQUIRE(depth.size() == 2);
  CHECK(depth[0].pending == 2);
  CHECK(depth[0].processing == 1);
  CHECK(depth[0].unread == 1);
  CHECK(depth[1].pending == 1);
  CHECK(depth[1].unread == 1);
  // An expired lease does not count as processing.
  depth =
    queries::depth_of(state.store(), begin + 70 * second, state.queue(), {});
  CHECK(depth[0].processing == 0);
  CHECK(depth[0].ready() == 2);
}

TEST_CASE("messages older than a subscription are not pending for it") {
  shop state;
  group_record late;
  late.queue = "shop";
  late.group = "late";
  late.mode = subscription_mode::from_new;
  late.since_index = state.index();
  state.apply({put_group{default_tenant(), late}, append{1, 11, {message(5)}}},
              begin + second);
  auto depth = queries::depth_of(state.store(), begin + 2 * second,
                                 state.queue(), std::string{"late"});
  REQUIRE(depth.size() == 2);
  CHECK(depth[0].pending == 0);
  CHECK(depth[1].pending == 1);
  CHECK(depth[1].unread == 2);
}

TEST_CASE("messages are listed newest first, with their status") {
  shop state;
  auto now = begin + 10 * second;
  queries::message_filter filter;
  filter.to = now;
  std::string summary;
  auto page =
    queries::search_messages(state.store(), now, default_tenant(), filter);
  for (auto& details : page->messages)
    summary += std::string{details.message.transaction_id} +
               std::to_string(static_cast<int>(details.status({}))) + " ";
  // pending, pending, processing, completed
  CHECK(summary == "t40 t30 t21 t12 ");
  filter.limit = 1;
  filter.offset = 2;
  auto third =
    queries::search_messages(state.store(), now, default_tenant(), filter)
      ->messages;
  REQUIRE(third.size() == 1);
  CHECK(third[0].message.transaction_id == "t2");
  filter = {};
  filter.from = begin + 1;
  filter.to = now;
  CHECK(queries::search_messages(state.store(), now, default_tenant(), filter)
          ->messages.size() == 1);
  CHECK(queries::search_messages(state.store(), now, uuid_of(5), filter)
          ->messages.empty());
}

TEST_CASE("a message is found by id only within its partition and tenant") {
  shop state;
  auto find = [&](auto tenant, partition_id partition, const char* id) {
    return queries::find_message(state.store(), begin, tenant, partition, id);
  };
  REQUIRE(find(default_tenant(), 10, "t2"));
  CHECK(find(default_tenant(), 10, "t2")->message.offset == 1);
  CHECK_FALSE(find(default_tenant(), 11, "t2"));
  CHECK_FALSE(find(default_tenant(), 12, "t2"));
  CHECK_FALSE(find(uuid_of(5), 10, "t2"));
}

TEST_CASE("keys are listed by namespace, expired ones only on request") {
  test::committed state;
  auto put = [&](const char* ns, const char* key, time_us expires_at) {
    put_kv effect;
    effect.tenant = default_tenant();
    effect.ns = ns;
    effect.key = key;
    effect.value = slice::own("12");
    effect.version = state.index() + 1;
    effect.expires_at = expires_at;
    state.apply({std::move(effect)}, begin);
  };
  put("n", "a/1", 0);
  put("n", "a/2", begin + second);
  put("n", "b", 0);
  put("nn", "a/9", 0);
  auto spaces = queries::namespaces_of(state.store(), default_tenant());
  REQUIRE(spaces.size() == 2);
  CHECK(spaces[0].name == "n");
  CHECK(spaces[0].keys == 3);
  queries::key_filter filter;
  filter.ns = "n";
  filter.prefix = "a/";
  auto list = [&] {
    std::string out;
    for (auto& row : queries::keys_of(state.store(), begin + 2 * second,
                                      default_tenant(), filter)
                       .rows)
      out += row.key + (row.expired ? "! " : " ");
    return out;
  };
  CHECK(list() == "a/1 ");
  filter.include_expired = true;
  CHECK(list() == "a/1 a/2! ");
  filter.after = "a/1";
  CHECK(list() == "a/2! ");
}

} // namespace browse_test
