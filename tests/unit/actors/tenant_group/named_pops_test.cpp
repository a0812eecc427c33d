// What the repeat of a named pop receives, and the markers of a batch.

#include "actors/consumer_group/lease_release.hpp"
#include "tests/unit/actors/tenant_group/slow_node.hpp"

namespace named_pops_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using namespace std::chrono_literals;

struct named_client : slow_node {
  pop attempt() {
    auto out = pop_of_group("a b/é");
    out.auto_ack = false;
    out.lease_seconds = 10;
    out.name.bytes[0] = 1;
    return out;
  }
  pop_reply take() { return std::get<pop_reply>(execute(attempt())); }
  static command release_of(const pop_reply& batch) {
    return *make_lease_release(default_tenant(), batch.lease_id);
  }
};

TEST_CASE_METHOD(named_client, "named pop: a repeat gets the same lease, which "
                               "the lost attempt no longer releases") {
  push("q", {"a", "b"});
  const auto first = take();
  const auto repeat = take();
  CHECK(repeat.lease_id == first.lease_id);
  CHECK(repeat.partitions.at(0).partition == first.partitions.at(0).partition);
  CHECK(repeat.partitions.at(0).attempt == 1);
  execute(release_of(first));
  CHECK(take().lease_id == first.lease_id);
}

TEST_CASE_METHOD(named_client, "named pop: a repeat waits for what is in "
                               "flight under its name") {
  push("q", {"a"});
  const auto first = take();
  begin(release_of(first));
  const auto second = begin(attempt());
  const auto batch = finish<pop_reply>(second);
  CHECK(batch.lease_id != first.lease_id);
  CHECK(batch.partitions.at(0).attempt == 1);

  execute(release_of(batch));
  const auto granting = begin(attempt());
  const auto lease = finish<pop_reply>(begin(attempt())).lease_id;
  CHECK(!lease.nil());
  CHECK(lease == finish<pop_reply>(granting).lease_id);
}

TEST_CASE_METHOD(named_client, "named pop: an older SDK gets only the batch "
                               "that it already holds") {
  push("q", {"a"});
  auto older = attempt();
  older.older_sdk = true;
  CHECK(std::get<error>(execute(older)).code == errc::upgrade_sdk);
  const auto held = take();
  CHECK(held.partitions.at(0).attempt == 1);
  older.request_id = attempt().request_id;
  CHECK(std::get<pop_reply>(execute(older)).lease_id == held.lease_id);
}

TEST_CASE_METHOD(named_client, "named pop: a repeat renews the lease") {
  push("q", {"a"});
  const auto first = take();
  for (int repeat = 0; repeat < 3; ++repeat) {
    advance(9s);
    const auto repeated = begin(attempt());
    if (repeat == 0)
      begin(release_of(first));
    CHECK(finish<pop_reply>(repeated).lease_id == first.lease_id);
  }
}

TEST_CASE_METHOD(named_client, "named pop: a resent attempt renews its lease") {
  push("q", {"a"});
  const auto first = attempt();
  execute(first);
  advance(9s);
  const auto resent = std::make_shared<port>();
  submit message;
  message.requests.push_back(
    {std::make_shared<const command>(first), {resent, 1}, true});
  caf::anon_send(node().tenant_group_of(0), std::move(message));
  CHECK(finish<pop_reply>(resent).lease_id == first.request_id);
  advance(9s);
  CHECK(take().lease_id == first.request_id);
}

TEST_CASE_METHOD(named_client, "named pop: a late repeat keeps an extension") {
  push("q", {"a"});
  const auto lease = take().lease_id;
  advance(1s);
  const extend_lease extension{default_tenant(), to_string(lease), 60};
  if (GENERATE(true, false))
    execute(extension);
  const auto repeat = begin(attempt());
  begin(extension);
  CHECK(finish<pop_reply>(repeat).lease_id == lease);
  advance(30s);
  CHECK(take().lease_id == lease);
}

TEST_CASE_METHOD(named_client, "named pop: a repeat replaces a long poll") {
  take();
  auto first = attempt(), second = attempt();
  first.wait = second.wait = true;
  const auto given_up = begin(first);
  const auto waiting = begin(second);
  CHECK(finish<pop_reply>(given_up).partitions.empty());
  push("q", {"a"});
  CHECK(finish<pop_reply>(waiting).lease_id == second.request_id);
}

TEST_CASE_METHOD(named_client,
                 "named pop: a resent attempt yields to a later one") {
  take();
  const auto stale = std::make_shared<const command>(attempt());
  advance(1s);
  auto live = attempt();
  live.wait = true;
  const auto waiting = begin(live), resent = std::make_shared<port>();
  submit message;
  message.requests.push_back({stale, {resent, 1}, true});
  caf::anon_send(node().tenant_group_of(0), std::move(message));
  CHECK(finish<pop_reply>(resent).partitions.empty());
  CHECK(!waiting->reply);
}

TEST_CASE_METHOD(named_client, "named pop: a repeat has the group's flags") {
  push("q", {"a"});
  auto first = attempt();
  first.conflation = true;
  execute(first);
  CHECK(take().conflates == true);
}

TEST_CASE_METHOD(named_client, "named pop: an expired lease never returns") {
  push("q", {"a"});
  const auto first = attempt();
  execute(first);
  take();
  advance(11s);
  CHECK(std::get<pop_reply>(execute(first)).partitions.empty());
  const auto later = take();
  CHECK(later.lease_id != first.request_id);
  CHECK(later.partitions.at(0).attempt == 2);
}

TEST_CASE_METHOD(named_client, "markers: a batch has those that its payloads "
                               "name with a string or an integer") {
  const std::vector<std::string> payloads{
    R"({"id":"p\u0061id"})", R"({"id":9007199254740993})", R"({"id":1.5})",
    R"({"id":null})",        R"({"other":{"id":1}})",      "[1]"};
  auto request = pushes("q", std::vector<std::string>(payloads.size(), "a"));
  for (size_t i = 0; i < payloads.size(); ++i)
    request.pushes[i].payload = slice::own(payloads[i]);
  auto& marker = request.kv.emplace_back();
  marker.kind = kv_op_kind::put;
  marker.ns = once_namespace;
  marker.key = "a%20b%2F%C3%A9/paid";
  marker.value = slice::own("1");
  const auto version =
    std::get<transaction_reply>(execute(request)).kv.at(0).version;
  auto with_field = attempt();
  with_field.once_field = "id";
  const auto markers = std::get<pop_reply>(execute(with_field)).markers;
  REQUIRE(markers.size() == 2);
  CHECK(markers[0].key == "paid");
  CHECK(markers[0].version == version);
  CHECK(markers[1].key == "9007199254740993");
  CHECK(markers[1].version == 0);
}

} // namespace named_pops_test
