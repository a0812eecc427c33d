// The machine on which a backup or an archive is restored.

#pragma once

#include "actors/node/backup/restore.hpp"
#include "tests/sim/world.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"

namespace queen::sim {

struct restore_machine : actors::environment {
  restore_machine(world& cluster, persistence::disk& source)
    : cluster_(cluster) {
    wiring.env = this;
    wiring.source = &source;
    wiring.target = &disk;
    wiring.log.segment_bytes = 4 * persistence::unbuffered_block;
    wiring.open_store = [volume = std::make_shared<persistence::memory_volume>(
                           &disk)](const std::string& directory) {
      return persistence::open_memory_store(volume, directory);
    };
  }

  int64_t wall_us() override {
    return 1'800'000'000'000'000 + cluster_.now_us();
  }
  int64_t steady_us() override { return 1; }
  uint64_t random() override { return ++last_; }
  bool has_threads() const override { return false; }

  persistence::simulated_disk disk;
  actors::restore_wiring wiring;

private:
  world& cluster_;
  uint64_t last_ = 0;
};

} // namespace queen::sim
