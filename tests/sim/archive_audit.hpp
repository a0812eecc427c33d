// Clients that write numbered messages, and the archive's two guarantees as
// judged by what those clients were told:
//
// - A restore that succeeds equals the acknowledged history up to its target.
// - If a node raises no alert, such a restore exists, and loses no more than
//   the node's metric says.

#pragma once

#include "actors/node/archive/replay_target.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

class archive_audit {
public:
  struct restore_point {
    persistence::archive_catalog catalog;
    actors::replay_bounds bounds;
  };

  archive_audit(world& cluster, persistence::disk& bucket)
    : world_(cluster), bucket_(bucket) {}

  /// The clients run until the world ends them, but only after `resume`.
  void start();
  void pause() { is_paused_ = true; }
  void unpause() { is_paused_ = false; }
  /// What the leaders have is the history from now on. Returns the number of
  /// acknowledged writes that this gives up.
  size_t resume();
  /// Every group has acknowledged a write that began after then.
  bool served_since(int64_t us) const;
  /// Call it after the step.
  void on_clock_step(int64_t by_us);

  void check();
  /// The latest restore that equals the history and has all writes that were
  /// acknowledged before then, from any timeline.
  result<restore_point> find_restore(int64_t complete_until_us);

private:
  using numbers = std::set<uint64_t>;
  struct moment {
    int64_t true_us = never, wall_us = never;
  };
  struct write_record {
    uint32_t group = 0;
    moment sent, acknowledged;
    bool is_abandoned = false;
  };

  moment now();
  client write(uint32_t group);
  result<numbers> restore(const restore_point& point);
  result<void> compare(const numbers& restored,
                       int64_t complete_until_us) const;
  void check_timed_restore(const persistence::archive_catalog& catalog);

  world& world_;
  persistence::disk& bucket_;
  std::string cluster_;
  std::vector<write_record> writes_; // by number
  size_t first_of_history_ = 0;      // since `resume`
  moment stepped_back_;              // with the wall time before that step
  bool is_paused_ = true;
};

} // namespace queen::sim
