#include "actors/replication/log_writer/log_writer_actor.hpp"

#include "actors/runtime/caf_internals/spawn_closure.hpp"
#include "tests/support/simulated_disk.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scheduler/test_coordinator.hpp>
#include <caf/send.hpp>

#include <catch2/catch.hpp>

namespace log_writer_test {

using namespace queen;
using namespace queen::actors;

namespace {

persistence::log_append entry(uint64_t index) {
  persistence::log_append out;
  out.term = 1;
  out.index = index;
  out.payload = std::make_shared<const std::string>(1000, 'x');
  return out;
}

// A log with a writer on it, in steps.
struct written_log {
  persistence::simulated_disk disk;
  result<std::unique_ptr<persistence::log>> log =
    persistence::log::open(disk, "/log", {.segment_bytes = 32768},
                           [](auto) { return result<void>{}; });
  caf::actor_system_config config;
  caf::actor_system system{
    config.set("scheduler.policy", caf::atom("testing"))};
  caf::scheduler::test_coordinator& steps =
    dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler());
  log_writer_actor writer = system.spawn(
    log_writer, log->get(), std::make_shared<log_writer_stats>(),
    [](const error& why) { FAIL(why.detail); },
    static_cast<persistence::directory_format*>(nullptr));

  ~written_log() {
    caf::anon_send_exit(writer, caf::exit_reason::kill);
    steps.run();
  }
};

} // namespace

// That a group's log begins anew after a snapshot, for one: were the old
// entries gone first, a crash would leave the rest of them to follow it.
TEST_CASE("the log drops what a group has released after it has written what "
          "came before") {
  written_log one;
  auto& log = *one.log;
  uint64_t last = 0;
  while (log->segments() < 2)
    REQUIRE(log->append(std::vector{entry(++last)}));
  caf::anon_send(one.writer, write_records{1, {entry(last + 1)}, {}});
  caf::anon_send(one.writer, release_log{0, last});
  auto before = one.disk.operations();
  one.steps.run_once();
  one.steps.run_once();
  CHECK(one.disk.operations() == before);
  one.steps.run();
  CHECK(log->segments() == 1);
}

TEST_CASE("the log's next segment is ready before anybody needs it") {
  written_log one;
  REQUIRE((*one.log)->wants_spare());
  caf::anon_send(one.writer, write_records{1, {entry(1)}, {}});
  one.steps.run();
  CHECK_FALSE((*one.log)->wants_spare());
}

TEST_CASE("records wait while there is no file for them, and none is lost") {
  written_log one;
  auto& log = *one.log;
  uint64_t last = 0;
  one.disk.set_full(true);
  while (log->append(std::vector{entry(last + 1)}))
    ++last;
  uint64_t durable = 0;
  auto listener =
    spawn_closure(one.system, [&durable]() -> write_listener::behavior_type {
      return {[&durable](const written& w) { durable = w.token; }};
    });
  caf::anon_send(one.writer, write_records{1, {entry(last + 1)}, listener});
  one.steps.run();
  caf::anon_send(one.writer, write_records{2, {entry(last + 2)}, listener});
  one.steps.run();
  CHECK(durable == 0);
  one.disk.set_full(false);
  one.steps.advance_time(std::chrono::seconds{1});
  one.steps.run();
  CHECK(durable == 2);
  std::vector<uint64_t> found;
  REQUIRE(persistence::log::open(one.disk, "/log", {.segment_bytes = 32768},
                                 [&](const persistence::log_append& a) {
                                   found.push_back(a.index);
                                   return result<void>{};
                                 }));
  REQUIRE(found.size() >= 2);
  CHECK(found.back() == last + 2);
  CHECK(found[found.size() - 2] == last + 1);
}

TEST_CASE("the handler that confirms a write frees no segment afterwards") {
  written_log one;
  auto& log = *one.log;
  uint64_t last = 0;
  while (log->segments() < 2)
    REQUIRE(log->append(std::vector{entry(++last)}));
  uint64_t segments_when_confirmed = 0;
  auto listener =
    spawn_closure(one.system, [&]() -> write_listener::behavior_type {
      return {
        [&](const written&) { segments_when_confirmed = log->segments(); }};
    });
  one.steps.run();
  caf::anon_send(one.writer, write_records{1, {entry(last + 1)}, listener});
  caf::anon_send(one.writer, release_log{0, last});
  while (one.steps.has_job()) {
    one.steps.prioritize(listener);
    one.steps.run_once();
  }
  CHECK(segments_when_confirmed == 2);
  CHECK(log->segments() == 1);
}

} // namespace log_writer_test
