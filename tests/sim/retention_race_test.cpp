// A push that applies in the middle of a retention step. Only one seed in many
// thousands suspends the janitor at that read.

#include "actors/janitor/janitor_state.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "tests/sim/checkers/history.hpp"
#include "tests/support/memory_store.hpp"

#include <catch2/catch.hpp>

namespace retention_race_test {

using namespace queen;
using namespace queen::domain;
using sim::second;

namespace {

constexpr queue_id queue_number = 1;

class interrupted_store : public persistence::memory_store {
public:
  using memory_store::memory_store;

  std::unique_ptr<persistence::cursor>
  scan_index(std::string_view prefix, std::string_view upper) const override {
    if (before_retention_scan &&
        prefix == key::retention_index_of(queue_number))
      before_retention_scan();
    return memory_store::scan_index(prefix, upper);
  }

  std::function<void()> before_retention_scan;
};

} // namespace

TEST_CASE(
  "a partition that a push moves during a retention step is trimmed once") {
  interrupted_store store{std::make_shared<persistence::memory_volume>(),
                          "test"};
  actors::applier_state applier{store};
  REQUIRE(applier.load());
  time_us now = 1'000'000 * second;
  uint64_t index = 0;
  const auto apply = [&](std::vector<effect> effects) {
    const log_entry entry{now, {}, std::move(effects), newest_level};
    REQUIRE(applier.apply(++index, 1, entry));
    REQUIRE(applier.commit());
  };
  const auto push = [&](const char* id) {
    append messages{queue_number, 7, {}};
    messages.messages.emplace_back().transaction_id = id;
    apply({ensure_partition{queue_number, 7, "p"}, std::move(messages)});
  };
  queue_record queue;
  queue.id = queue_number;
  queue.name = "q";
  queue.options.retention_enabled = true;
  queue.options.retention_seconds = 10;
  apply({put_queue{queue, false}});
  push("old");
  actors::janitor_state janitor{store, second, now};
  janitor.set_disk_full(true); // each step reads the index a second time
  now += 20 * second;
  apply(janitor.step(now)); // hides the message, and keeps its row

  now += 86'400 * second;
  int scans = 0;
  store.before_retention_scan = [&] {
    if (++scans == 2)
      push("new");
  };
  const auto effects = janitor.step(now);
  REQUIRE(scans == 2);
  CHECK(std::ranges::count_if(effects, [](const auto& planned) {
          return std::holds_alternative<trim_partition>(planned);
        }) == 1);
}

} // namespace retention_race_test
