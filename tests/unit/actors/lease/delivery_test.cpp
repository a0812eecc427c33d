// Commands that reach a node together, and delivery that depends on history.

#include "actors/dead_letter/replay_order.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/group_filter.hpp"
#include "actors/tenant_group/filter_change.hpp"
#include "tests/unit/actors/committed.hpp"
#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace delivery_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

namespace {

std::string filter_text(const std::string& text) {
  return where::parse(text)->text();
}

class delivery_node : public test_node {
public:
  /// All commands arrive before the first is handled.
  std::vector<reply> submit_together(std::vector<command> commands) {
    std::vector<std::shared_ptr<port>> ports;
    for (auto& item : commands)
      send(std::move(item), ports.emplace_back(std::make_shared<port>()));
    run();
    std::vector<reply> out;
    for (auto& item : ports) {
      REQUIRE(item->reply);
      out.push_back(*item->reply);
    }
    return out;
  }
  reply pop_with(const std::string& filter) {
    domain::pop request;
    request.request_id = pushes("q", {}).request_id;
    request.tenant = default_tenant();
    request.queue = "q";
    request.group = "g";
    request.mode = subscription_mode::all;
    request.where = filter.empty() ? "" : filter_text(filter);
    return execute(request);
  }
};

pause_group pause_command(bool paused) {
  return {default_tenant(), "g", "q", paused, ""};
}

subscribe_group filter_command(const std::string& filter) {
  return {default_tenant(), "g", 0, "q", filter_text(filter), ""};
}

size_t messages_in(const reply& response) {
  size_t count = 0;
  for (auto& partition : std::get<pop_reply>(response).partitions)
    count += partition.messages.size();
  return count;
}

/// Queue 1 with partition 1, and one entry for each payload.
struct filled_partition : test::committed {
  explicit filled_partition(const std::vector<std::string>& payloads) {
    queue_record queue;
    queue.id = 1;
    queue.tenant = default_tenant();
    queue.name = "q";
    apply({put_queue{queue}, ensure_partition{1, 1, "p"}}, 1);
    for (auto& payload : payloads) {
      stored_message message;
      message.message_id = test::uuid_of(static_cast<uint8_t>(200 - index()));
      message.payload = slice::own(payload);
      apply({append{1, 1, {message}}}, 1);
      entries.push_back(index());
      ids.push_back(message.message_id);
    }
  }
  std::vector<uint64_t> entries;
  std::vector<uuid> ids;
};

} // namespace

TEST_CASE("a pause and a filter change that arrive together both take effect") {
  delivery_node node;
  node.push("q", {"p"});
  REQUIRE(messages_in(node.pop_with("data = 0")) == 0);
  if (GENERATE(true, false))
    node.submit_together({pause_command(true), filter_command("data = 1")});
  else
    node.submit_together({filter_command("data = 1"), pause_command(true)});
  node.push("q", {"p"});
  CHECK(messages_in(node.pop_with("data = 1")) == 0);
  node.execute(pause_command(false));
  CHECK(messages_in(node.pop_with("data = 1")) == 1);
}

TEST_CASE("a change that follows the deletion of a queue reaches its group") {
  delivery_node node;
  node.push("q", {"p"});
  REQUIRE(messages_in(node.pop_with("data = 0")) == 0);
  auto replies = node.submit_together(
    {delete_queue{default_tenant(), "q", ""}, filter_command("data = 1")});
  CHECK(std::get<count_reply>(replies[1]).found);
  node.push("q", {"p"});
  CHECK(messages_in(node.pop_with("data = 1")) == 1);
}

TEST_CASE("concurrent replays count only what each one moved") {
  delivery_node node;
  node.push("q", std::vector<std::string>(6, "p"));
  auto popped = std::get<pop_reply>(node.pop_with(""));
  auto acks = node.pushes("q", {});
  for (auto& message : popped.partitions.at(0).messages)
    acks.acks.push_back({std::string{message.transaction_id},
                         popped.partitions[0].id, "g", std::nullopt,
                         ack_status::dlq, "", std::nullopt});
  node.execute(acks);
  replay_dead_letters replay;
  replay.tenant = default_tenant();
  replay.queue = "q";
  replay.to = INT64_MAX;
  uint64_t moved = 0;
  for (auto& response : node.submit_together({replay, replay, replay})) {
    moved += std::get<replays_reply>(response).moved;
    CHECK(std::get<replays_reply>(response).remaining == 0);
  }
  CHECK(moved == 6);
  CHECK(messages_in(node.pop_with("")) == 6);
}

TEST_CASE("a pop fails at a payload that its filter cannot read") {
  delivery_node node;
  auto request = node.pushes("q", {"p", "p"});
  request.pushes[0].payload = slice::own(R"({"v":1})");
  request.pushes[1].payload = slice::own(R"({"v")");
  node.execute(request);
  auto first = std::get<pop_reply>(node.pop_with("data.v = 1"));
  REQUIRE(messages_in(first) == 1);
  auto ack = node.pushes("q", {});
  ack.acks.push_back(
    {std::string{first.partitions[0].messages[0].transaction_id},
     first.partitions[0].id, "g", std::nullopt, ack_status::completed, "",
     std::nullopt});
  node.execute(ack);
  for (int attempt = 0; attempt < 2; ++attempt)
    CHECK(std::holds_alternative<error>(node.pop_with("data.v = 1")));
}

TEST_CASE("a payload that cannot be decrypted is not a mismatch") {
  auto key = persistence::payload_key::parse(std::string(64, 'a'));
  REQUIRE(key);
  auto encrypted = (*key)->encrypt("1", {});
  auto filter = *where::parse("data = 1");
  auto matched = matches_stored(filter, {"q", "p", "t", encrypted, ""}, *key);
  CHECK((matched && *matched));
  CHECK_FALSE(matches_stored(filter, {"q", "p", "t", encrypted, ""}, nullptr));
}

TEST_CASE("a filter is forgotten once every cursor has passed its messages") {
  filled_partition rows{{"1", "2", "3"}};
  group_record group;
  group.group = "g";
  group.mode = subscription_mode::all;
  // Only a long history is pruned.
  group.older_filters.assign(7, {"first", rows.entries[0]});
  group.where_before = "second";
  group.where_since = rows.entries[1];
  group.where = "third";
  auto change_at = [&](offset_t position) {
    cursor_record cursor;
    cursor.cursor = position;
    rows.apply({put_cursor{1, 1, "g", cursor, {}}}, 1);
    filter_change change{group, "fourth", 1};
    REQUIRE(change.step(rows.store(), 1024));
    return change.finish();
  };
  CHECK(change_at(0)->older_filters.size() == 8);
  CHECK(change_at(1)->older_filters ==
        std::vector<past_filter>{{"second", rows.entries[1]}});
  CHECK(change_at(2)->where_before == "third");
  group.where_before.assign(filter_history_bytes_max, 'x');
  CHECK(change_at(1).reason().code == errc::bad_request);
}

TEST_CASE("dead letters without offsets are replayed in partition order") {
  filled_partition rows{{"1", "2", "3"}}; // their ids descend
  queries::replay_order order{10};
  for (size_t i : {1, 2, 0}) {
    queries::found_dead_letter dead_letter;
    dead_letter.ref = {1, rows.ids[i]};
    dead_letter.row.partition = 1;
    dead_letter.row.partition_name = "p";
    dead_letter.row.message_id = rows.ids[i];
    order.add(dead_letter);
  }
  for (int slice = 0; slice < 10 && !order.step(rows.store(), 2); ++slice)
    continue;
  auto dead_letters = order.take().at("p");
  for (size_t i = 0; i < 3; ++i) {
    CHECK(dead_letters.at(i).letter.id == rows.ids[i]);
    CHECK(dead_letters.at(i).offset == i);
  }
}

} // namespace delivery_test
