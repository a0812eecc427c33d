// Inspection of a node's live actors.

#include "actors/diagnostics/inspection/actor_list.hpp"
#include "actors/diagnostics/inspection/actor_lookup.hpp"
#include "actors/diagnostics/inspection/raft_groups.hpp"
#include "tests/unit/actors/diagnostics/test_node.hpp"

#include <set>

namespace inspection_test {

using namespace queen;
using namespace queen::actors;
using namespace std::chrono_literals;

namespace {

/// Captures the result of an asynchronous inspection.
template <class Result>
struct awaited {
  std::shared_ptr<std::optional<Result>> value =
    std::make_shared<std::optional<Result>>();
  result_callback<Result> callback() const {
    return [value = value](Result reported) {
      CHECK(!*value);
      *value = std::move(reported);
    };
  }
  Result take() const {
    REQUIRE(*value);
    return std::move(**value);
  }
};

actor_page list(test_node& node, actor_query query) {
  awaited<actor_page> page;
  list_actors(node.inspected(), std::move(query), page.callback());
  node.run();
  return page.take();
}

result<inspected_actor> show(test_node& node, const std::string& id) {
  awaited<result<inspected_actor>> found;
  show_actor(node.inspected(), id, found.callback());
  node.run();
  return found.take();
}

std::vector<std::string> names(const std::string& prefix, int count) {
  std::vector<std::string> out;
  for (int i = 0; i < count; ++i)
    out.push_back(prefix + std::to_string(i));
  return out;
}

actor_query of_kind(const std::string& kind, size_t limit = 100) {
  actor_query out;
  out.filter.kind = kind;
  out.limit = limit;
  return out;
}

const inspection_fields::value& value_of(const inspected_actor& actor,
                                         std::string_view name) {
  REQUIRE(actor.status);
  for (auto& field : actor.status->state.fields())
    if (field.name == name)
      return field.content;
  FAIL("the actor has no field " << name);
  throw 0;
}

std::string text_of(const inspection_fields& fields, std::string_view name) {
  for (auto& field : fields.fields())
    if (field.name == name)
      if (auto text = std::get_if<std::string>(&field.content))
        return *text;
  return "";
}

} // namespace

TEST_CASE("paging lists every live actor exactly once") {
  test_node node;
  node.push("orders", names("p", 100));
  node.push("others", names("p", 30));
  std::set<std::string> seen;
  actor_query query;
  query.limit = 17;
  for (bool more = true; more;) {
    auto page = list(node, query);
    CHECK(page.actors.size() <= 17);
    for (auto& actor : page.actors) {
      INFO(actor.actor.id);
      CHECK(seen.insert(actor.actor.id).second);
      CHECK(actor.state() != "busy");
    }
    more = page.next.has_value();
    if (more)
      query.from = *page.next;
  }
  for (auto id : {"tenant-group/0", "raft/0", "applier/0", "log-writer",
                  "supervisor", "timer-wheel/0", "janitor/0", "transaction/0/1",
                  "partition/0/1", "partition/0/130"}) {
    INFO(id);
    CHECK(seen.count(id) == 1);
  }
}

TEST_CASE("the actor list applies its filters") {
  test_node node;
  node.push("orders", names("p", 5));
  node.push("others", names("p", 3));
  auto query = of_kind("partition");
  CHECK(list(node, query).actors.size() == 8);
  query.filter.queue = "others";
  auto page = list(node, query);
  REQUIRE(page.actors.size() == 3);
  CHECK(page.actors.front().actor.name == "others/p0");
  CHECK(!page.next);
  query.filter.tenant = domain::uuid{};
  CHECK(list(node, query).actors.empty());
  query = {};
  query.state = "busy";
  CHECK(list(node, query).actors.empty());
}

TEST_CASE("the cost of a page does not depend on the number of actors") {
  test_node node;
  for (int i = 0; i < 20; ++i)
    node.push("q" + std::to_string(i), names("p", 200));
  awaited<actor_page> page;
  list_actors(node.inspected(), of_kind("partition", 50), page.callback());
  CHECK(node.run() < 200);
  auto found = page.take();
  CHECK(found.actors.size() == 50);
  CHECK(found.next);
}

TEST_CASE(
  "a partition reports its offsets, and inspection does not change it") {
  test_node node;
  node.push("orders", {"a"});
  node.push("orders", {"a"});
  for (int i = 0; i < 2; ++i) {
    auto found = show(node, "partition/0/1");
    REQUIRE(found);
    CHECK(found->actor.name == "orders/a");
    CHECK(found->state() == "idle");
    CHECK(std::get<uint64_t>(value_of(*found, "firstOffset")) == 0);
    CHECK(std::get<uint64_t>(value_of(*found, "nextOffset")) == 2);
  }
  CHECK(!show(node, "partition/0/2"));
  CHECK(!show(node, "partition/1/1"));
  CHECK(!show(node, "partition"));
  CHECK(!show(node, "%"));
}

TEST_CASE("a transaction in flight shows the votes so far") {
  test_node node;
  node.push("orders", {"a", "b"});
  node.disk_hangs = true;
  auto first = node.pushes("orders", {"a"});
  first.pushes[0].transaction_id = "same";
  auto second = node.pushes("orders", {"a", "b"});
  second.pushes[0].transaction_id = "same";
  auto first_reply = std::make_shared<test_node::port>();
  auto second_reply = std::make_shared<test_node::port>();
  node.send(first, first_reply);
  node.send(second, second_reply);
  node.run();
  auto active = of_kind("transaction");
  active.state = "active";
  auto page = list(node, active);
  REQUIRE(page.actors.size() == 2);
  std::vector<inspection_fields> votes;
  for (auto& actor : page.actors)
    if (auto found = show(node, actor.actor.id); found)
      if (auto& reported =
            std::get<std::vector<inspection_fields>>(value_of(*found, "votes"));
          reported.size() == 2)
        votes = reported;
  REQUIRE(votes.size() == 2);
  CHECK(text_of(votes[0], "actor") ==
        "orders/a"); // waits for the first transaction
  CHECK(text_of(votes[0], "vote").empty());
  CHECK(text_of(votes[1], "actor") == "orders/b");
  CHECK(text_of(votes[1], "vote") == "yes");
  node.disk_hangs = false;
  node.run();
  CHECK(first_reply->reply);
  CHECK(second_reply->reply);
}

TEST_CASE("an actor that does not reply in time is reported as busy") {
  test_node node;
  node.push("orders", {"a"});
  node.disk_hangs = true;
  awaited<actor_page> page;
  list_actors(node.inspected(), {}, page.callback());
  node.run();
  CHECK(!*page.value);
  node.advance(1s);
  size_t busy = 0;
  for (auto& actor : page.take().actors)
    if (actor.state() == "busy") {
      CHECK(actor.actor.id == "log-writer");
      ++busy;
    }
  CHECK(busy == 1);
}

TEST_CASE("a lookup that times out does not report the actor as missing") {
  test_node node;
  node.push("orders", {"a"});
  const auto* group =
    caf::actor_cast<caf::abstract_actor*>(node.node().tenant_group_of(0));
  const awaited<result<inspected_actor>> found;
  show_actor(node.inspected(), "partition/0/1", found.callback());
  node.run(group);
  node.scheduler().clock().advance_time(1s);
  node.run(group);
  CHECK(found.take().reason().code == errc::timeout);
  CHECK(show(node, "partition/0/2").reason().code == errc::not_found);
}

TEST_CASE("passivation stops an idle actor and rejects a busy one") {
  test_node node;
  node.push("orders", {"a"});
  auto passivate = [&](const std::string& id) {
    awaited<result<void>> outcome;
    passivate_actor(node.inspected(), id, outcome.callback());
    node.run();
    node.advance(1s);
    return outcome.take();
  };
  node.disk_hangs = true;
  auto first_reply = std::make_shared<test_node::port>();
  node.send(node.pushes("orders", {"a"}), first_reply);
  node.run();
  CHECK(passivate("partition/0/1").reason().code == errc::actor_busy);
  node.disk_hangs = false;
  node.run();
  CHECK(first_reply->reply);
  CHECK(passivate("partition/0/1"));
  CHECK(!show(node, "partition/0/1"));
  CHECK(passivate("partition/0/1").reason().code == errc::not_found);
  CHECK(passivate("raft/0").reason().code == errc::actor_busy);
  node.push("orders", {"a"});
  auto reloaded = show(node, "partition/0/1");
  REQUIRE(reloaded);
  CHECK(std::get<uint64_t>(value_of(*reloaded, "nextOffset")) == 3);
}

TEST_CASE("a failed actor is reported with its name and the reason") {
  test_node node;
  node.push("orders", {"a"});
  auto partition = list(node, of_kind("partition")).actors.at(0).actor;
  caf::anon_send(partition.handle,
                 caf::exit_msg{partition.handle.address(),
                               caf::make_error(caf::sec::runtime_error,
                                               std::string{"out of luck"})});
  node.run();
  awaited<std::vector<std::optional<group_summary>>> groups;
  summarize_groups(node.inspected(), groups.callback());
  node.run();
  auto group = groups.take().at(0);
  REQUIRE(group);
  CHECK(group->leads);
  CHECK(group->restarts == 1);
  REQUIRE(group->failed.size() == 1);
  CHECK(group->failed[0].actor == "partition orders/a");
  CHECK(group->failed[0].reason.find("out of luck") != std::string::npos);
  REQUIRE(!node.notices.empty());
  CHECK(node.notices.back().find("partition orders/a failed") !=
        std::string::npos);
  CHECK(node.notices.back().find("out of luck") != std::string::npos);
  node.push("orders", {"a"}); // the node still serves
}

TEST_CASE("recent transactions list an aborted one with its votes, but not a "
          "committed one") {
  test_node node;
  node.push("orders", {"a"});
  auto aborted = node.pushes("orders", {"a"});
  domain::ack_item ack;
  ack.partition = 1;
  ack.transaction_id = "never";
  aborted.acks.push_back(ack);
  node.execute(aborted);
  awaited<std::vector<recent_ptr>> groups;
  show_recent(node.inspected(), groups.callback());
  node.run();
  auto recent = groups.take();
  REQUIRE(recent.size() == 1);
  CHECK(recent[0]->slow().empty());
  auto found = recent[0]->aborted();
  REQUIRE(found.size() == 1);
  CHECK(found[0].request_id == aborted.request_id);
  CHECK(found[0].reason == domain::abort_reason::rejected_ack);
  REQUIRE(found[0].votes.size() == 2);
  CHECK(found[0].votes[0].kind == "lease");
  CHECK(found[0].votes[0].reason == domain::abort_reason::rejected_ack);
  CHECK(found[0].votes[1].kind == "partition");
  CHECK(found[0].votes[1].reason == domain::abort_reason::none);
}

TEST_CASE("a transaction delayed by the disk is listed as slow") {
  test_node node;
  node.push("orders", {"a"});
  node.disk_hangs = true;
  node.send(node.pushes("orders", {"a"}), std::make_shared<test_node::port>());
  node.advance(150ms);
  node.disk_hangs = false;
  node.run();
  awaited<std::vector<recent_ptr>> groups;
  show_recent(node.inspected(), groups.callback());
  node.run();
  auto slow = groups.take().at(0)->slow();
  REQUIRE(slow.size() == 1);
  CHECK(slow[0].duration_us == 150'000);
  CHECK(slow[0].reason == domain::abort_reason::none);
}

TEST_CASE("a Raft group lists the tenants that have data in it") {
  test_node node;
  CHECK(tenants_in(node.node().store(0), 10).empty());
  std::vector<domain::uuid> expected;
  for (uint8_t i = 1; i <= 3; ++i) {
    auto command = node.pushes("orders", {"a"});
    command.tenant.bytes[15] = i;
    expected.push_back(command.tenant);
    node.execute(command);
    command = node.pushes("more", {"a"});
    command.tenant.bytes[15] = i;
    node.execute(command);
  }
  CHECK(tenants_in(node.node().store(0), 10) == expected);
  CHECK(tenants_in(node.node().store(0), 2).size() == 2);
}

TEST_CASE("a single node cannot transfer leadership") {
  test_node node;
  auto transfer = [&](uint32_t group, raft::node_id to) {
    awaited<result<void>> outcome;
    transfer_leadership(node.inspected(), group, 1, to, outcome.callback());
    node.run();
    return outcome.take();
  };
  CHECK(transfer(0, 1)); // already the leader
  CHECK(transfer(0, 2).reason().code == errc::not_found);
  CHECK(transfer(1, 1).reason().code == errc::not_found);
}

} // namespace inspection_test
