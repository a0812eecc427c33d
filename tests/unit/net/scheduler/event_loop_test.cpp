#include "net/scheduler/event_loop.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <catch2/catch.hpp>

#include <future>

namespace event_loop_test {

using boost::asio::post;

TEST_CASE(
  "handlers run while work blocks the loop's thread, which then resumes") {
  queen::net::event_loop loop;
  const auto keep_running = boost::asio::make_work_guard(loop.io());
  const auto own_thread = std::this_thread::get_id();
  std::vector<std::string> events;
  const auto record = [&] {
    events.push_back(std::string{std::this_thread::get_id() == own_thread
                                   ? "own"
                                   : "standby"} +
                     (loop.may_block() ? ", may block" : ""));
  };
  std::promise<void> released;
  post(loop.io(), [&] {
    post(loop.io(), [&] {
      record();
      released.set_value();
    });
    loop.run_blocking([stall = released.get_future().share()] { stall.wait(); },
                      [&] {
                        record();
                        post(loop.io(), [&] {
                          record();
                          loop.io().stop();
                        });
                      });
  });
  loop.run();
  CHECK(events == std::vector<std::string>{"standby", "own, may block",
                                           "own, may block"});
}

TEST_CASE("a loop that stops during a stall finishes the work first") {
  queen::net::event_loop loop;
  std::promise<void> stopped;
  bool done = false;
  post(loop.io(), [&] {
    post(loop.io(), [&] {
      loop.io().stop();
      stopped.set_value();
    });
    loop.run_blocking([stall = stopped.get_future().share()] { stall.wait(); },
                      [&] { done = true; });
  });
  loop.run();
  CHECK(done);
}

} // namespace event_loop_test
