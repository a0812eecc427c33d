// The actors of one machine that have mail: those that are ready, and those
// that wait for the disk, a core or their lane. It outlives the machine's
// processes, because faults do.

#pragma once

#include "actors/runtime/direct_dispatch.hpp"
#include "tests/sim/names.hpp"
#include "tests/sim/schedule_policy.hpp"

#include <caf/execution_unit.hpp>
#include <caf/scheduler/test_coordinator.hpp>

#include <functional>
#include <map>
#include <optional>
#include <set>

namespace queen::sim {

class run_queue : private caf::execution_unit {
public:
  /// `on_send` is called when the running handler has woken another actor.
  run_queue(uint64_t seed, std::function<void()> on_send)
    : random_(seed), policy_(random_()), on_send_(std::move(on_send)) {}

  /// Serves a new process. `lanes` is null if it has no direct dispatch.
  void attach(caf::scheduler::test_coordinator& scheduler,
              std::shared_ptr<actors::lane_tables> lanes);
  /// Makes all waiting actors ready, so that the process can end.
  void release_all();

  /// Removes the ready actor at `position`, or the one with the highest
  /// priority. Returns null if that actor has to wait first.
  caf::resumable* take(size_t position, int64_t now_us);
  /// Lets an actor from `take` handle one message.
  void run(caf::resumable& actor);

  /// Now and then calls `run_others` with a duration. Meanwhile `take` returns
  /// no actor that would need the thread of `running`.
  void maybe_suspend(const caf::resumable& running,
                     const std::function<void(int64_t)>& run_others);
  /// Gives all lanes to one thread, or each to its own.
  void reassign_threads();

  /// When the next wait ends; `never` if there is none.
  int64_t due() const;
  void wake(int64_t now_us);

  /// Ends the waits that the previous modes have caused.
  void set_modes(schedule_modes modes);
  void sync_takes(int64_t least_us, int64_t most_us);
  /// No sync returns while the disk is stalled.
  void stall_disk(bool stalled);
  /// One in so many messages finds no core free for up to so long; 0: none.
  void crowd(uint32_t one_in, int64_t most_us);
  /// The next actor of that kind that has mail finds no core for so long.
  void hold_back(actor_kind kind, int64_t us) { held_back_ = {kind, us}; }

private:
  void exec_later(caf::resumable* actor) override;
  int64_t start_of_turn(caf::resumable& actor, int64_t now_us);
  bool needs_suspended_thread(const caf::resumable& actor) const;
  void make_ready(std::vector<caf::resumable*>& blocked);

  std::mt19937_64 random_;
  schedule_policy policy_;
  std::function<void()> on_send_;
  caf::scheduler::test_coordinator* scheduler_ = nullptr;
  std::shared_ptr<actors::lane_tables> lanes_;

  std::multimap<int64_t, caf::resumable*> waiting_; // by the end of the wait
  std::set<const caf::resumable*> waited_;          // never iterated
  std::vector<caf::resumable*> behind_suspended_, behind_disk_;
  const caf::resumable* suspended_ = nullptr;

  int64_t sync_least_us_ = 50, sync_most_us_ = 400;
  bool disk_stalled_ = false;
  uint32_t crowd_one_in_ = 0;
  int64_t crowd_most_us_ = 0;
  std::optional<std::pair<actor_kind, int64_t>> held_back_;
};

} // namespace queen::sim
