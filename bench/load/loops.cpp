// The ways to load a broker: as fast as so many workers can, or at a rate.

#include "bench/load/scenario.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>

#include <deque>

namespace queen::bench {

void spawn(asio::io_context& io, awaitable<void> what) {
  asio::co_spawn(io, std::move(what), [](std::exception_ptr thrown) {
    if (thrown)
      std::rethrow_exception(thrown);
  });
}

awaitable<void> sleep_until(clock::time_point when) {
  asio::steady_timer timer{co_await asio::this_coro::executor, when};
  co_await timer.async_wait(asio::use_awaitable);
}

/// `first` has run on each of them until it answered 0.
static std::deque<connection> connect(asio::io_context& io, const settings& s,
                                      int count, const step& first = {}) {
  auto work = [&](connection& c) -> awaitable<void> {
    while (co_await first(c) != 0) {
    }
  };
  std::deque<connection> all;
  for (int i = 0; i < count; ++i) {
    all.emplace_back(io, s.nodes.front());
    if (first)
      spawn(io, work(all.back()));
  }
  io.run();
  io.restart();
  return all;
}

void closed_loop(const settings& s, const rig& watch, outcome& out,
                 const step& what, const step& open) {
  asio::io_context io{1};
  auto all = connect(io, s, s.workers, open);
  watch.begin();
  auto start = clock::now();
  auto until = start + std::chrono::duration<double>(s.seconds);
  auto work = [&](connection& c) -> awaitable<void> {
    for (auto began = start; began < until; began = clock::now())
      out.count(co_await what(c), began);
  };
  for (auto& c : all)
    spawn(io, work(c));
  io.run();
  out.seconds = seconds_since(start);
  watch.end();
}

void open_loop(const settings& s, const rig& watch, outcome& out,
               const step& what) {
  asio::io_context io{1};
  auto all = connect(io, s, s.workers);
  watch.begin();
  auto start = clock::now();
  auto total = static_cast<uint64_t>(s.rate * s.seconds);
  auto gap = std::chrono::duration_cast<clock::duration>(
    std::chrono::duration<double>(1 / s.rate));
  uint64_t next = 0;
  // Whoever is free takes the next step, and waits for its time if it is not
  // late already.
  auto work = [&](connection& c) -> awaitable<void> {
    while (next < total) {
      auto due = start + gap * next++;
      if (clock::now() < due)
        co_await sleep_until(due);
      out.count(co_await what(c), due);
    }
  };
  for (auto& c : all)
    spawn(io, work(c));
  io.run();
  out.seconds = seconds_since(start);
  watch.end();
}

outcome ping_loop(const settings& s, const rig& watch, const call& push,
                  const call& wait, const step& open) {
  // Longer than a consumer needs to be parked.
  constexpr auto settled = std::chrono::milliseconds(2);
  outcome out;
  asio::io_context io{1};
  auto both = connect(io, s, 2, open);
  watch.begin();
  auto start = clock::now();
  auto until = start + std::chrono::duration<double>(s.seconds);
  uint64_t pushed = 0;
  clock::time_point sent;
  auto consume = [&]() -> awaitable<void> {
    do {
      co_await wait(both.front());
      out.count(1, sent);
    } while (sent < until);
  };
  auto produce = [&]() -> awaitable<void> {
    do {
      co_await sleep_until(clock::now() + settled);
      if (out.operations < pushed)
        continue;
      ++pushed;
      sent = clock::now();
      co_await push(both.back());
    } while (sent < until);
  };
  spawn(io, consume());
  spawn(io, produce());
  io.run();
  out.seconds = seconds_since(start);
  watch.end();
  return out;
}

void until_done(const settings& s, int connections, const step& what) {
  asio::io_context io{1};
  connect(io, s, connections, what);
}

} // namespace queen::bench
