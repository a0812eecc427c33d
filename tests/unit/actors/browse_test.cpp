// What lists say about queues and groups, on committed rows.

#include "actors/query/depth.hpp"
#include "actors/query/keys.hpp"
#include "actors/query/messages.hpp"
#include "tests/unit/actors/committed.hpp"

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

/// Queue `shop` with the partitions a (messages 1 to 3) and b (4); group g has
/// passed 1 and has 2 in a batch.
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
    return *browse::queue_named(store(), default_tenant(), "shop");
  }
};

} // namespace

TEST_CASE("a group lags by what it has not passed, leased or not") {
  shop at;
  auto now = begin + 10 * second;
  std::string seen;
  browse::each_position(
    at.store(), now, at.queue(), "g", std::nullopt,
    browse::reach::read_partitions, [&](const browse::position& p) {
      seen += std::string{p.name} + " " + std::to_string(p.pending()) + "/" +
              std::to_string(p.leased_messages()) + " ";
      CHECK(browse::lag_us(at.store(), now, 1, p) == 10 * second);
    });
  CHECK(seen == "a 2/1 ");
  auto groups = browse::groups_of(at.store(), at.queue());
  REQUIRE(groups.size() == 1);
  CHECK(groups.begin()->first == "g");
}

TEST_CASE("depth counts partitions that a group never read") {
  shop at;
  auto depth = browse::depth_of(at.store(), begin + 2 * second, at.queue(),
                                std::string{"g"});
  REQUIRE(depth.size() == 2);
  CHECK(depth[0].pending == 2);
  CHECK(depth[0].processing == 1);
  CHECK(depth[0].unread == 1);
  CHECK(depth[1].pending == 1);
  CHECK(depth[1].unread == 1);
  // A lease that is over holds nothing.
  depth = browse::depth_of(at.store(), begin + 70 * second, at.queue(), {});
  CHECK(depth[0].processing == 0);
  CHECK(depth[0].ready() == 2);
}

TEST_CASE("a group has not to pass what came before its subscription") {
  shop at;
  group_record late;
  late.queue = "shop";
  late.group = "late";
  late.mode = subscription_mode::from_new;
  late.since_index = at.index();
  at.apply({put_group{default_tenant(), late}, append{1, 11, {message(5)}}},
           begin + second);
  auto depth = browse::depth_of(at.store(), begin + 2 * second, at.queue(),
                                std::string{"late"});
  REQUIRE(depth.size() == 2);
  CHECK(depth[0].pending == 0);
  CHECK(depth[1].pending == 1);
  CHECK(depth[1].unread == 2);
}

TEST_CASE("messages are shown newest first, with what groups made of them") {
  shop at;
  auto now = begin + 10 * second;
  browse::message_filter filter;
  filter.to = now;
  std::string seen;
  auto page = browse::newest(at.store(), now, default_tenant(), filter);
  for (auto& m : *page)
    seen += std::string{m.message.transaction_id} +
            std::to_string(static_cast<int>(m.status({}))) + " ";
  // pending, pending, processing, completed
  CHECK(seen == "t40 t30 t21 t12 ");
  filter.limit = 1;
  filter.offset = 2;
  auto third = *browse::newest(at.store(), now, default_tenant(), filter);
  REQUIRE(third.size() == 1);
  CHECK(third[0].message.transaction_id == "t2");
  filter = {};
  filter.from = begin + 1;
  filter.to = now;
  CHECK(browse::newest(at.store(), now, default_tenant(), filter)->size() == 1);
  CHECK(browse::newest(at.store(), now, uuid_of(5), filter)->empty());
}

TEST_CASE("one message is found by its id, for its tenant") {
  shop at;
  auto find = [&](auto tenant, partition_id partition, const char* id) {
    return browse::find_message(at.store(), begin, tenant, partition, id);
  };
  REQUIRE(find(default_tenant(), 10, "t2"));
  CHECK(find(default_tenant(), 10, "t2")->message.offset == 1);
  CHECK_FALSE(find(default_tenant(), 11, "t2"));
  CHECK_FALSE(find(default_tenant(), 12, "t2"));
  CHECK_FALSE(find(uuid_of(5), 10, "t2"));
}

TEST_CASE("keys are listed by namespace, and expired ones only when asked") {
  test::committed at;
  auto put = [&](const char* ns, const char* key, time_us ends) {
    put_kv effect;
    effect.tenant = default_tenant();
    effect.ns = ns;
    effect.key = key;
    effect.value = slice::own("12");
    effect.version = at.index() + 1;
    effect.expires_at = ends;
    at.apply({std::move(effect)}, begin);
  };
  put("n", "a/1", 0);
  put("n", "a/2", begin + second);
  put("n", "b", 0);
  put("nn", "a/9", 0);
  auto spaces = browse::namespaces_of(at.store(), default_tenant());
  REQUIRE(spaces.size() == 2);
  CHECK(spaces[0].name == "n");
  CHECK(spaces[0].keys == 3);
  browse::key_filter filter;
  filter.ns = "n";
  filter.prefix = "a/";
  auto list = [&] {
    std::string out;
    for (auto& row : browse::keys_of(at.store(), begin + 2 * second,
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
