// Acks in a partition that holds one transaction id several times. Each test
// runs with the lease loaded throughout, and with it unloaded before every ack,
// as after a restart or a leader change.

#include "actors/domain/where.hpp"
#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace repeated_ids_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using offsets = std::vector<offset_t>;

namespace {

constexpr auto lease_time = std::chrono::hours{2};

class queue_without_dedup : public test_node {
public:
  /// Pushes one message per letter. The letter is its id; its payload is 1 for
  /// lower case and 0 for upper case.
  queue_without_dedup(std::string_view ids, bool unloads) : unloads_(unloads) {
    configure_queue configure;
    configure.tenant = default_tenant();
    configure.queue = "q";
    configure.options.push_back({"dedupWindowSeconds", false, 0, {}});
    configure.options.push_back({"retryDelay", false, 0, {}});
    execute(configure);
    for (char id : ids) {
      auto request = pushes("q", {"p"});
      request.pushes[0].transaction_id =
        std::string(1, static_cast<char>(id | ' '));
      request.pushes[0].payload = slice::own(id >= 'a' ? "1" : "0");
      execute(request);
    }
  }

  offsets pop(uint32_t batch = 100, bool auto_ack = false) {
    domain::pop request;
    request.request_id = pushes("q", {}).request_id;
    request.tenant = default_tenant();
    request.queue = "q";
    request.group = "g";
    request.mode = subscription_mode::all;
    request.batch = batch;
    request.auto_ack = auto_ack;
    request.lease_seconds =
      static_cast<uint32_t>(std::chrono::seconds{lease_time}.count());
    request.where = filter;
    auto popped = std::get<pop_reply>(execute(request));
    lease = to_string(popped.lease_id);
    offsets out;
    for (auto& partition : popped.partitions) {
      partition_ = partition.id;
      for (auto& message : partition.messages)
        out.push_back(message.offset);
    }
    return out;
  }

  ack_result ack(const std::string& id, std::optional<std::string> lease_id,
                 ack_status status = ack_status::completed) {
    for (int minute = 0; unloads_ && minute < 20; ++minute)
      advance(std::chrono::minutes{1});
    auto request = pushes("q", {});
    request.kind = request_kind::ack;
    request.acks.push_back({id, partition_, "g", std::move(lease_id), status,
                            "", std::nullopt, true});
    return std::get<transaction_reply>(execute(request)).acks.at(0);
  }

  std::string filter, lease;

private:
  bool unloads_;
  partition_id partition_ = 0;
};

} // namespace

TEST_CASE("a leased batch ends before a repeated id, so an ack completes "
          "nothing unprocessed") {
  queue_without_dedup node{"abacc", GENERATE(false, true)};
  REQUIRE(node.pop() == offsets{0, 1});
  CHECK_FALSE(node.ack("a", node.lease).lease_released);
  CHECK(node.ack("b", node.lease).lease_released);
  REQUIRE(node.pop() == offsets{2, 3});
  CHECK(node.ack("c", node.lease).also_completed == 1);
  CHECK(node.pop() == offsets{4});
}

TEST_CASE("a batch that needs no ack may repeat ids") {
  queue_without_dedup node{"aaa", false};
  CHECK(node.pop(100, true) == offsets{0, 1, 2});
}

TEST_CASE("a resent ack is a no-op when the next batch has the same id") {
  queue_without_dedup node{"abca", GENERATE(false, true)};
  REQUIRE(node.pop(2) == offsets{0, 1});
  auto first_lease = node.lease;
  node.ack("b", first_lease);
  SECTION("without a lease id, before the next pop") {
    CHECK(node.ack("a", std::nullopt).noop);
    CHECK(node.pop() == offsets{2, 3});
  }
  SECTION("with its lease id, after the next pop") {
    REQUIRE(node.pop() == offsets{2, 3});
    CHECK(node.ack("a", first_lease).noop);
    CHECK(node.ack("a", node.lease).also_completed == 1);
  }
}

TEST_CASE("an ack without a lease id repeats a message of an earlier batch") {
  queue_without_dedup node{"abca", GENERATE(false, true)};
  for (auto id : {"a", "b"}) {
    node.pop(1);
    node.ack(id, std::nullopt);
  }
  CHECK(node.ack("a", std::nullopt).noop);
  CHECK(node.pop() == offsets{2, 3});
}

TEST_CASE(
  "a late ack without a lease id means the message of the expired batch") {
  queue_without_dedup node{"abacd", GENERATE(false, true)};
  REQUIRE(node.pop() == offsets{0, 1});
  node.advance(2 * lease_time);
  CHECK(node.ack("a", std::nullopt).also_completed == 0);
  CHECK(node.pop() == offsets{1});
}

TEST_CASE("a failed ack redelivers the message that failed, not a later one "
          "with its id") {
  queue_without_dedup node{"abca", GENERATE(false, true)};
  REQUIRE(node.pop() == offsets{0, 1, 2});
  node.ack("a", node.lease, ack_status::failed);
  node.ack("a", std::nullopt, ack_status::failed); // the lease has ended
  CHECK(node.pop() == offsets{0, 1, 2});
}

TEST_CASE("an ack never means a message that the filter skipped") {
  queue_without_dedup node{"aABBcbd", GENERATE(false, true)};
  node.filter = where::parse("data = 1")->text();
  REQUIRE(node.pop() == offsets{0, 4});
  CHECK(node.ack("a", node.lease).also_completed == 0);
  CHECK(node.ack("c", node.lease).lease_released);
  REQUIRE(node.pop() == offsets{5, 6});
  CHECK(node.ack("d", node.lease).also_completed == 1);
}

} // namespace repeated_ids_test
