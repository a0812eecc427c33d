// The scheduler that runs actors. Each actor belongs to a lane
// (actors/runtime/lanes.hpp), and the thread that owns a lane runs its ready
// actors in order. One thread owns all lanes, so that actors can call each
// other directly, until it cannot keep up.
//
// It replaces CAF's scheduler, which records the current actor even when
// logging is disabled, and takes a lock and allocates a list node for every
// runnable actor. Here a thread keeps the actors that it wakes in its own
// lane, and publishes the others in batches.
//
// A blocking actor (`resumable::io_actor`, such as the log writer) runs on the
// thread that woke it if that thread has no other work, so a quiet node wakes
// no thread for it. Otherwise an idle thread takes it. Actors that it wakes run
// after it has finished its current message.

#pragma once

#include "actors/runtime/lanes.hpp"
#include "net/scheduler/actor_clock.hpp"
#include "net/scheduler/long_work.hpp"

#include <caf/scheduler/abstract_coordinator.hpp>

#include <chrono>
#include <condition_variable>
#include <ctime>
#include <deque>
#include <memory>
#include <optional>
#include <thread>

namespace queen::net {

/// For caf::actor_system_config::load(). `scheduler.max-threads` is the number
/// of lanes, and so of the threads that run non-blocking actors at once.
class worker_pool : public caf::scheduler::abstract_coordinator {
public:
  using abstract_coordinator::abstract_coordinator;
  static caf::actor_system::module* make(caf::actor_system& system,
                                         actors::caf_module_arguments) {
    return new worker_pool(system);
  }

  /// The pool records in `lanes` whether one thread owns all lanes.
  void set_lane_tables(std::shared_ptr<actors::lane_tables> lanes);
  /// Makes threads share the lanes even under light load, as they do on a
  /// large, busy machine.
  void share_always();

  /// Thread-safe.
  void enqueue(caf::resumable* job) override;
  actor_clock& clock() noexcept override { return clock_; }
  /// Blocks until no actor is running or ready. Not for the pool's threads.
  void await_quiet();
  /// The CPU seconds used by each lane, followed by those of blocking actors.
  /// A lane uses at most one processor.
  std::vector<double> busy() const;
  /// How often a waiting actor was moved to a lane's queue one by one.
  uint64_t actors_moved();
  /// One sample for each lane. Thread-safe.
  std::vector<lane_sample> sample_lanes();

private:
  using jobs = std::deque<caf::resumable*>;

  struct lane {
    jobs ready;
    bool taken = false;
    uint64_t turn = 1, fetches = 0; // see lane_sample
    clockid_t owner_clock = 0; // the CPU clock of the thread that has taken it
    std::atomic<int64_t> busy_ns{0};
    // Polled without the lock.
    std::atomic<bool> has_ready{false};

    /// Gives the lane to the calling thread.
    void acquire();
    void count_fetch(size_t waiting);
  };
  struct sleeper {
    std::condition_variable wake;
    bool woken = false; // and removed from `idle_`
  };
  static constexpr size_t no_lane = SIZE_MAX, all_lanes = SIZE_MAX - 1;

  /// Runs actors on its thread.
  class executor : public caf::execution_unit {
  public:
    explicit executor(worker_pool& pool);
    /// Only the executor's own thread calls this.
    void exec_later(caf::resumable* job) override;

  protected:
    friend worker_pool;
    /// True if the actor used up its time slice and was queued again.
    bool resume(caf::resumable* job);
    /// Takes the next actor from `local_`, which must not be empty.
    caf::resumable* take_local();

    worker_pool& pool_;
    std::optional<int64_t> sampled_cpu_ns_; // thread CPU time; unset if inline
    size_t exchanges_ = 0;
    size_t owned_ = no_lane; // a lane, no_lane or all_lanes
    // Actors that it has woken: in its lane, in other lanes, and blocking ones.
    jobs local_, remote_, blocking_;
    // The last actor to use up its time slice, and until when others go first.
    const caf::resumable* yielded_ = nullptr;
    std::chrono::steady_clock::time_point yields_until_;
  };

public:
  /// Lets a thread outside the pool run the actors that it sends to, which
  /// saves waking a worker. Actors woken through it wait for `run`.
  class inline_executor : public executor {
  public:
    using executor::executor;
    /// Returns when a worker owns a lane, no actor is ready, or the deadline
    /// has passed. The workers run the remaining actors.
    void run(std::chrono::steady_clock::time_point until);
  };

private:
  class worker;

  void start() override;
  void stop() override;
  // These require the lock.
  size_t lane_of(const caf::resumable& job) const;
  void put(caf::resumable* job);
  void put(jobs& from);
  /// Appends jobs that all belong to one lane, by moving the shorter queue.
  void splice(lane& to, jobs& from);
  /// Queues the actors that `owner` has woken, and releases its lanes.
  void release_lanes(executor& owner);
  size_t free_lane(size_t after) const;
  /// In addition to the running ones.
  size_t threads_needed() const;
  /// Wakes an idle thread if there is work for one. Releases the lock.
  void wake_one(std::unique_lock<std::mutex>& lock);

  /// Calls `update` under the lock, then wakes a thread if there is work.
  template <class Change>
  void change(Change update);
  /// Blocks until there is a job. Returns null when the pool stops.
  caf::resumable* exchange(executor& owner, sleeper& sleep_state);
  /// Gives all lanes to `owner`, unless one is owned.
  bool begin(executor& owner);
  // These require the lock.
  void account(executor& owner);
  void restart_sample();
  void take_ready(executor& owner);
  void take_all(executor& owner);
  void take_lane(executor& owner, size_t index);
  bool any_ready() const;

  std::mutex mutex_;
  std::unique_ptr<lane[]> lanes_;
  size_t lane_count_ = 0;
  jobs blocking_;
  std::atomic<int64_t> blocked_ns_{0};
  size_t taken_ = 0; // lanes
  uint64_t actors_moved_ = 0;
  // If set, several threads share the lanes until all are idle. Otherwise one
  // thread owns them all, and ready actors wait in the first lane.
  bool shared_ = false, shares_always_ = false;
  // CPU time used without a pause since `since_`.
  int64_t worked_ns_ = 0;
  std::chrono::steady_clock::time_point since_;
  std::shared_ptr<actors::lane_tables> tables_; // may be null
  std::deque<sleeper> sleepers_; // one for each thread, which they outlive
  // The most recently idle thread is woken first, because its caches are warm.
  std::vector<sleeper*> idle_;
  size_t woken_ = 0;                     // woken, but not running yet
  std::atomic<size_t> inline_active_{0}; // inline executors in `run`
  bool stopping_ = false;
  std::vector<std::thread> threads_;
  actor_clock clock_;
};

} // namespace queen::net
