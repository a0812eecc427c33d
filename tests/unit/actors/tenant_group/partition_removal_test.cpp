// A finished job is removed in the entry of its trim, unless it is in use.

#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace partition_removal_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using namespace std::chrono_literals;

namespace {

struct finished_job : test_node {
  finished_job() {
    execute(configure_queue{default_tenant(),
                            "jobs",
                            false,
                            {},
                            {},
                            {{"unordered", false, 1, {}}},
                            {}});
    push("jobs", {"p"});
    auto request = pop_of_group("first");
    request.auto_ack = true;
    REQUIRE(std::get<pop_reply>(execute(request)).partitions.size() == 1);
    advance(3590s);
    REQUIRE(has_rows("a"));
  }
  pop pop_of_group(std::string_view group) {
    pop request;
    request.request_id = pushes("", {}).request_id;
    request.tenant = default_tenant();
    request.queue = "jobs";
    request.group = group;
    request.mode = subscription_mode::all;
    request.lease_seconds = 600;
    return request;
  }
  bool has_rows(const std::string& table) {
    return !node().store(0).list_keys(table, key::prefix_end(table), 1).empty();
  }
};

} // namespace

TEST_CASE_METHOD(finished_job,
                 "job removal: the partition goes with its message") {
  advance(20s);
  CHECK_FALSE(has_rows("a"));
  CHECK_FALSE(has_rows("P"));
}

TEST_CASE_METHOD(finished_job,
                 "job removal: a claim in flight keeps the partition") {
  const auto receiver = std::make_shared<port>();
  disk_hangs = true;
  send(pop_of_group(queue_mode_group), receiver);
  advance(20s);
  disk_hangs = false;
  run();
  REQUIRE(std::get<pop_reply>(receiver->reply.value()).partitions.size() == 1);
  CHECK(has_rows("P"));
}

} // namespace partition_removal_test
