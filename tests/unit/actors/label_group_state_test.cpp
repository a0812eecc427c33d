// Which queue a pop by labels tries, and what that costs.

#include "actors/consumer_group/label_group_state.hpp"

#include <catch2/catch.hpp>

using namespace queen;
using namespace queen::actors;

namespace {

constexpr domain::time_us start = 1'000'000'000;

struct group {
  label_group_state state;
  domain::time_us now = start;

  explicit group(size_t queues = 0, size_t asked_max = 64) : state(asked_max) {
    for (domain::queue_id queue = 1; queue <= queues; ++queue)
      state.add(queue);
    state.listed();
  }
  std::vector<std::string> next() {
    std::vector<std::string> out;
    for (auto& action : state.next(now))
      out.push_back(std::visit([](auto& a) { return line(a); }, action));
    return out;
  }
  void says(domain::queue_id queue, queue_news::state what,
            domain::time_us since = 0) {
    state.news({queue, what, since});
  }
  void open(ticket_id ticket, bool waits = false) {
    state.open(ticket, waits, now + 30'000'000);
  }
  void nothing_anywhere(size_t queues) {
    for (domain::queue_id queue = 1; queue <= queues; ++queue)
      says(queue, queue_news::nothing);
  }

  static std::string line(const ask_for_news& a) {
    return "asks " + std::to_string(a.queue);
  }
  static std::string line(const try_queue& a) {
    return std::to_string(a.ticket) + " tries " + std::to_string(a.queue);
  }
  static std::string line(const answer_nothing& a) {
    return std::to_string(a.ticket) + " is empty";
  }
};

using lines = std::vector<std::string>;

} // namespace

TEST_CASE("labels: all queues are asked once, and then only those with news") {
  group g{3};
  CHECK(g.next().empty()); // nobody wants anything
  g.open(1);
  CHECK(g.next() == lines{"asks 1", "asks 2", "asks 3"});
  g.nothing_anywhere(3);
  CHECK(g.next() == lines{"1 is empty"});
  g.open(2);
  CHECK(g.next() == lines{"2 is empty"}); // at no cost
  g.open(3, true);
  CHECK(g.next().empty());
  g.says(2, queue_news::ready, start);
  CHECK(g.next() == lines{"3 tries 2"});
}

TEST_CASE("labels: a pop that comes back without a batch tries the next one") {
  group g{2};
  g.says(1, queue_news::ready, start + 1);
  g.says(2, queue_news::ready, start); // has waited longer
  g.open(1);
  CHECK(g.next() == lines{"1 tries 2"});
  g.state.came_back(1);
  CHECK(g.next() == lines{"1 tries 1"});
  g.state.came_back(1);
  CHECK(g.next().empty()); // the queues have yet to say what else they have
  g.nothing_anywhere(2);
  CHECK(g.next() == lines{"1 is empty"});
}

TEST_CASE("labels: pops are served side by side, the oldest first") {
  group g{1};
  g.open(1, true);
  g.open(2, true);
  CHECK(g.next() == lines{"asks 1"});
  g.says(1, queue_news::ready, start);
  CHECK(g.next() == lines{"1 tries 1"});
  g.says(1, queue_news::ready, start); // it has more than the first one takes
  CHECK(g.next() == lines{"2 tries 1"});
  g.state.close(1);
  g.state.close(2);
  CHECK(g.state.idle());
}

TEST_CASE("labels: a new queue counts for whoever waits") {
  group g;
  g.open(1, true);
  CHECK(g.next().empty());
  g.state.add(7);
  CHECK(g.next() == lines{"asks 7"});
  g.state.remove(7);
  g.says(7, queue_news::ready, start); // too late
  CHECK(g.next().empty());
  g.open(2);
  CHECK(g.next() == lines{"2 is empty"});
}

TEST_CASE("labels: who waits for long enough is told") {
  group g;
  g.open(1, true);
  CHECK(g.next().empty());
  CHECK(g.state.next_wakeup() == start + 30'000'000);
  g.now = g.state.next_wakeup();
  CHECK(g.next() == lines{"1 is empty"});
  CHECK(g.state.next_wakeup() == 0);
}

TEST_CASE("labels: nothing is empty before all queues are known") {
  label_group_state state;
  state.open(1, false, 0);
  CHECK(state.next(start).empty());
  state.listed();
  CHECK(state.next(start).size() == 1);
}

TEST_CASE("labels: only so many queues are loaded at a time") {
  group g{5, 2};
  g.open(1);
  CHECK(g.next() == lines{"asks 1", "asks 2"});
  CHECK(g.next().empty());
  g.says(1, queue_news::nothing);
  CHECK(g.next() == lines{"asks 3"});
}

TEST_CASE("labels: a new queue gets its turn beside an older backlog") {
  group g{1};
  g.says(1, queue_news::ready, start);
  g.state.add(2);
  g.open(1);
  CHECK(g.next() == lines{"1 tries 1", "asks 2"});
  std::string order;
  for (ticket_id ticket = 2; ticket < 6; ++ticket) {
    g.state.close(ticket - 1);
    g.says(1, queue_news::ready, start); // always has the oldest partition
    g.says(2, queue_news::ready, start + 1000);
    g.open(ticket);
    order += g.next().at(0).back();
  }
  CHECK(order == "1212");
}
