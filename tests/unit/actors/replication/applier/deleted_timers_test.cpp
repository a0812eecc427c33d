#include "actors/domain/stored_rows.hpp"
#include "actors/query/next_event.hpp"
#include "actors/query/timers.hpp"
#include "actors/timer_wheel/timer_wheel_state.hpp"
#include "tests/unit/actors/committed.hpp"

namespace deleted_timers_test {

using namespace queen;
using namespace queen::domain;

namespace {

constexpr time_us now = 1000 * test::second, later = 2 * now;

struct timer_store : test::committed {
  timer_store() {
    schedule("deleted", 3000, later);
    schedule("other", 100, later);
  }
  void schedule(const std::string& queue, int count, time_us first_due) {
    std::vector<effect> effects;
    for (int i = 0; i < count; ++i) {
      put_timer put;
      put.timer.queue = queue;
      put.timer.timer_key = std::to_string(i);
      put.timer.deliver_at = first_due + i;
      effects.emplace_back(std::move(put));
    }
    apply(std::move(effects), now);
  }
  void raise_to_level_8() { apply({tally_queue{9}}, now); }
  void delete_queue() { apply({erase_queue{{}, 1, "deleted"}}, now); }
  size_t count(const std::string& prefix) {
    return store().list_keys(prefix, key::prefix_end(prefix), 10'000).size();
  }
  size_t indexed() { return count(key::timers_due()); }
  void clean_up(int slices) {
    for (int slice = 0; slice < slices; ++slice) {
      const auto before = indexed();
      apply({end_rows{1024}}, now);
      CHECK(before - indexed() <= 1024);
    }
  }
};

} // namespace

TEST_CASE_METHOD(timer_store, "deleted timers leave the index in slices") {
  raise_to_level_8();
  delete_queue();
  CHECK(count("t") == 100);
  CHECK(indexed() == 3100);
  size_t remaining = 100;
  SECTION("new timers of the same names stay, and are listed once") {
    schedule("deleted", 20, later); // with the index keys of the deleted ones
    schedule("deleted", 10, later + 5000);
    remaining += 20;
  }
  SECTION("a new timer is listed once beside its stale entry") {
    schedule("deleted", 1, later + 5000);
    ++remaining;
  }
  SECTION("a second deletion starts the cleanup again") {
    clean_up(2);
    schedule("deleted", 2000, later);
    delete_queue();
  }
  actors::queries::timer_filter all;
  all.limit = 1000;
  CHECK(actors::queries::timers_of(store(), {}, all).timers.size() ==
        remaining);
  clean_up(7);
  CHECK(indexed() == remaining);
  CHECK(count(key::expiry_index(now, "")) == 0);
}

TEST_CASE_METHOD(timer_store, "deleted timers leave no marker below level 8") {
  delete_queue();
  CHECK(indexed() == 100);
  CHECK(count(key::expiry_index(now, "")) == 0);
}

TEST_CASE_METHOD(timer_store, "deleted timers let other rows expire first") {
  raise_to_level_8();
  delete_queue();
  apply({end_rows{1024}}, now + 5);
  CHECK(count(key::expiry_index(now, "")) == 0);
  CHECK(count(key::expiry_index(now + 5, "")) == 1);
}

TEST_CASE_METHOD(timer_store, "deleted timers are no next event") {
  raise_to_level_8();
  delete_queue();
  CHECK_FALSE(actors::queries::next_event_of(store(), later + 100));
}

TEST_CASE_METHOD(timer_store, "deleted timers do not reorder new ones") {
  raise_to_level_8();
  delete_queue();
  schedule("deleted", 2, later + 5000);
  schedule("deleted", 1, later + 6000);
  actors::timer_wheel_state wheel{store()};
  std::vector<std::string> fired;
  for (const auto& timer : wheel.take_due(later + 6000, 10'000))
    if (timer.queue == "deleted" && wheel.stored(timer))
      fired.push_back(timer.timer_key);
  CHECK(fired == std::vector<std::string>{"1", "0"});
}

} // namespace deleted_timers_test
