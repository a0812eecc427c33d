// The wiring of a Raft actor around a real core that is its group's only voter,
// for tests of the actor's parts.

#pragma once

#include "actors/replication/raft/raft_actor.hpp"

namespace queen::test {

struct fixed_environment : actors::environment {
  int64_t wall_us() override { return 1; }
  int64_t steady_us() override { return 1; }
  uint64_t random() override { return 7; }
  bool has_threads() const override { return false; }
};

struct single_voter {
  single_voter() {
    raft::restored initial;
    initial.members[1] = {true, "a:1", "a:2"};
    wiring.core = std::make_shared<raft::core>(raft::options{}, initial);
    wiring.status = std::make_shared<actors::group_status>();
    wiring.env = &env;
  }

  /// Makes the core's output durable, which commits it.
  void sync() const {
    for (int round = 0; round < 3; ++round) {
      const auto output = wiring.core->take_output();
      if (output.state)
        wiring.core->persisted_state();
      if (!output.entries.empty())
        wiring.core->persisted(output.entries.back().term,
                               output.entries.back().index);
    }
  }

  fixed_environment env;
  actors::raft_wiring wiring;
};

} // namespace queen::test
