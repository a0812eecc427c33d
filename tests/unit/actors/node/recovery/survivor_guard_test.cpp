#include "actors/node/recovery/survivor_guard.hpp"

#include <catch2/catch.hpp>

namespace survivor_guard_test {

using namespace queen::raft;
using queen::actors::survivor_guard;
using decision = survivor_guard::decision;

struct survivor {
  decision candidate(node_id from, log_position end,
                     log_origin origin = log_origin::alone) {
    return guard.on_message({from, 1, vote_request{9, end.index, end.term}},
                            origin, 0);
  }
  template <class Body>
  decision receive(node_id from, int64_t now_us = 0) {
    return guard.on_message({from, 1, Body{}}, log_origin::alone, now_us);
  }

  survivor_guard guard{{3, 100}, {2, 3}, 1000};
};

TEST_CASE_METHOD(survivor,
                 "a survivor stops if a leader was elected without it") {
  CHECK(receive<append_request>(2) == decision::stop);
  CHECK(candidate(2, {8, 500}, log_origin::shared) == decision::stop);
}

TEST_CASE_METHOD(survivor,
                 "a survivor follows no first leader that is behind it") {
  candidate(2, {3, 99});
  candidate(3, {3, 100});
  CHECK(guard.on_leader(2) == decision::stop);
  CHECK(guard.on_leader(3) == decision::deliver);
  CHECK(guard.on_leader(2) == decision::deliver);
}

TEST_CASE_METHOD(survivor, "a survivor waits a bounded time for a newer log") {
  candidate(2, {}, log_origin::rejoining);
  if (GENERATE(false, true))
    candidate(3, {3, 101});
  CHECK(receive<vote_response>(2, 999) == decision::drop);
  CHECK(receive<vote_response>(2, 1000) == decision::deliver);
}

TEST_CASE_METHOD(survivor, "the survivor with the newest log leads at once") {
  candidate(2, {}, log_origin::shared);
  candidate(3, {3, 100});
  CHECK(receive<vote_response>(2) == decision::deliver);
  receive<append_response>(2);
  CHECK(guard.on_leader(2) == decision::deliver);
}

} // namespace survivor_guard_test
