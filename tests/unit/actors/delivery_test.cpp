// Commands that reach a node together, and delivery that depends on history.

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/group_filter.hpp"
#include "actors/query/letter_order.hpp"
#include "actors/tenant_group/filter_change.hpp"
#include "tests/unit/actors/admin/one_node.hpp"
#include "tests/unit/actors/committed.hpp"

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

namespace {

std::string filter_text(const std::string& text) {
  return where::parse(text)->text();
}

class delivery_node : public one_node {
public:
  /// All commands arrive before the first is judged.
  std::vector<reply> together(std::vector<command> commands) {
    std::vector<std::shared_ptr<port>> ports;
    for (auto& one : commands)
      send(std::move(one), ports.emplace_back(std::make_shared<port>()));
    run();
    std::vector<reply> out;
    for (auto& one : ports) {
      REQUIRE(one->got);
      out.push_back(*one->got);
    }
    return out;
  }
  reply pop_with(const std::string& filter) {
    domain::pop call;
    call.request_id = pushes("q", {}).request_id;
    call.tenant = default_tenant();
    call.queue = "q";
    call.group = "g";
    call.mode = subscription_mode::all;
    call.where = filter.empty() ? "" : filter_text(filter);
    return ask(call);
  }
};

pause_group pause_command(bool paused) {
  return {default_tenant(), "g", "q", paused, ""};
}

subscribe_group filter_command(const std::string& filter) {
  return {default_tenant(), "g", 0, "q", filter_text(filter), ""};
}

size_t messages_in(const reply& answer) {
  size_t count = 0;
  for (auto& partition : std::get<pop_reply>(answer).partitions)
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
    node.together({pause_command(true), filter_command("data = 1")});
  else
    node.together({filter_command("data = 1"), pause_command(true)});
  node.push("q", {"p"});
  CHECK(messages_in(node.pop_with("data = 1")) == 0);
  node.ask(pause_command(false));
  CHECK(messages_in(node.pop_with("data = 1")) == 1);
}

TEST_CASE("a change does not bring back the subscription of a deleted queue") {
  delivery_node node;
  node.push("q", {"p"});
  REQUIRE(messages_in(node.pop_with("data = 0")) == 0);
  auto replies = node.together({delete_queue{default_tenant(), "q", ""},
                                filter_command("data = 2"),
                                node.pushes("q", {"p"}), pause_command(true)});
  CHECK_FALSE(std::get<count_reply>(replies[1]).found);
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
  node.ask(acks);
  replay_dead_letters replay;
  replay.tenant = default_tenant();
  replay.queue = "q";
  replay.to = INT64_MAX;
  uint64_t moved = 0;
  for (auto& answer : node.together({replay, replay, replay})) {
    moved += std::get<replays_reply>(answer).moved;
    CHECK(std::get<replays_reply>(answer).remaining == 0);
  }
  CHECK(moved == 6);
  CHECK(messages_in(node.pop_with("")) == 6);
}

TEST_CASE("a pop fails at a payload that its filter cannot read") {
  delivery_node node;
  auto call = node.pushes("q", {"p", "p"});
  call.pushes[0].payload = slice::own(R"({"v":1})");
  call.pushes[1].payload = slice::own(R"({"v")");
  node.ask(call);
  auto first = std::get<pop_reply>(node.pop_with("data.v = 1"));
  REQUIRE(messages_in(first) == 1);
  auto ack = node.pushes("q", {});
  ack.acks.push_back(
    {std::string{first.partitions[0].messages[0].transaction_id},
     first.partitions[0].id, "g", std::nullopt, ack_status::completed, "",
     std::nullopt});
  node.ask(ack);
  for (int attempt = 0; attempt < 2; ++attempt)
    CHECK(std::holds_alternative<error>(node.pop_with("data.v = 1")));
}

TEST_CASE("a payload that cannot be decrypted is not a mismatch") {
  auto key = persistence::payload_key::parse(std::string(64, 'a'));
  REQUIRE(key);
  auto sealed = (*key)->seal("1", {});
  auto filter = *where::parse("data = 1");
  auto opened = matches_stored(filter, {"q", "p", "t", sealed, ""}, *key);
  CHECK((opened && *opened));
  CHECK_FALSE(matches_stored(filter, {"q", "p", "t", sealed, ""}, nullptr));
}

TEST_CASE("a filter is forgotten once every cursor has passed its messages") {
  filled_partition rows{{"1", "2", "3"}};
  group_record group;
  group.group = "g";
  group.mode = subscription_mode::all;
  group.older_filters = {{"first", rows.entries[0]}};
  group.where_before = "second";
  group.where_since = rows.entries[1];
  group.where = "third";
  auto change_at = [&](offset_t position, bool has_history) {
    cursor_record cursor;
    cursor.cursor = position;
    rows.apply({put_cursor{1, 1, "g", cursor, {}}}, 1);
    filter_change change{group, "fourth", 1, true};
    REQUIRE(change.go_on(rows.store(), 1024));
    return change.changed(has_history);
  };
  CHECK(change_at(0, true)->older_filters.size() == 2);
  CHECK(change_at(1, true)->older_filters ==
        std::vector<past_filter>{{"second", rows.entries[1]}});
  CHECK(change_at(1, false).reason().code == errc::cluster_version);
  CHECK(change_at(2, false)->where_before == "third");
  group.where_before.assign(filter_history_bytes_max, 'x');
  CHECK(change_at(1, true).reason().code == errc::bad_request);
}

TEST_CASE("dead letters without offsets are replayed in partition order") {
  filled_partition rows{{"1", "2", "3"}}; // their ids descend
  queries::letter_order order{10};
  for (size_t i : {1, 2, 0}) {
    queries::found_letter letter;
    letter.which = {1, rows.ids[i]};
    letter.row.partition = 1;
    letter.row.partition_name = "p";
    letter.row.message_id = rows.ids[i];
    order.add(letter);
  }
  for (int slice = 0; slice < 10 && !order.go_on(rows.store(), 2); ++slice)
    continue;
  auto letters = order.take().at("p");
  for (size_t i = 0; i < 3; ++i)
    CHECK(letters.at(i).id == rows.ids[i]);
}
