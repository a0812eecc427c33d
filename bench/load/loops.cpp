// Loads a server as fast as its connections allow.

#include "bench/load/scenario.hpp"

#include <boost/asio/co_spawn.hpp>

#include <deque>

namespace queen::bench {

static void spawn(asio::io_context& io, awaitable<void> what) {
  asio::co_spawn(io, std::move(what), [](std::exception_ptr thrown) {
    if (thrown)
      std::rethrow_exception(thrown);
  });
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

void until_done(const settings& s, int connections, const step& what) {
  asio::io_context io{1};
  connect(io, s, connections, what);
}

} // namespace queen::bench
