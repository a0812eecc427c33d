#include "net/scheduler/worker_pool.hpp"

#include "actors/runtime/caf_internals/thread_name.hpp"
#include "actors/runtime/lane_actor.hpp"
#include "config/ensure.hpp"

#include <caf/logger.hpp>
#include <caf/resumable.hpp>

#include <algorithm>
#include <typeinfo>
#include <unordered_map>

#include <ctime>
#include <pthread.h>

namespace queen::net {

using namespace std::chrono_literals;

namespace {

// Ready actors per running thread, about 50 microseconds of work, before
// another thread is woken. Waking one for less adds up to 50% to the CPU time.
constexpr size_t waiting_max = 16;
// One thread owns all lanes until it has worked for this long without a pause,
// and had a processor for this share of the time. During a burst, or when all
// processors are busy, direct calls are faster than messages between threads.
constexpr int64_t single_thread_ns = 10'000'000;
// With two lanes, HTTP and the store need the other processor during a burst.
constexpr int64_t single_thread_of_two_ns = 200'000'000;
constexpr double cpu_share_min = 0.9;
// After this many actors, a thread publishes those woken in other lanes and
// fetches newly ready ones.
constexpr size_t runs_max = 64;
// Reading a thread's CPU time is a system call.
constexpr size_t exchanges_per_sample = 4;
// An actor that still has messages after this long lets the others run. With a
// longer slice, requests move from stage to stage in one convoy, and the HTTP
// threads idle while it is with the actors.
constexpr auto time_slice = 250us;

bool blocks(const caf::resumable& job) {
  return job.subtype() == caf::resumable::io_actor;
}

/// The actor's lane, if it has one. The offset of the base class depends only
/// on the dynamic type, so it is cached.
std::optional<size_t> named_lane(const caf::resumable& job) {
  constexpr ptrdiff_t no_offset = PTRDIFF_MIN;
  thread_local std::unordered_map<const std::type_info*, ptrdiff_t> offsets;
  auto begin = reinterpret_cast<const char*>(&job);
  auto [offset, inserted] = offsets.try_emplace(&typeid(job), no_offset);
  if (inserted)
    if (auto named = dynamic_cast<const actors::on_lane*>(&job))
      offset->second = reinterpret_cast<const char*>(named) - begin;
  if (offset->second == no_offset)
    return std::nullopt;
  return reinterpret_cast<const actors::on_lane*>(begin + offset->second)
    ->lane();
}

/// A thread's CPU time, by default the caller's.
int64_t used_ns(clockid_t thread_clock = CLOCK_THREAD_CPUTIME_ID) {
  timespec used{};
  ::clock_gettime(thread_clock, &used);
  return int64_t{used.tv_sec} * 1'000'000'000 + used.tv_nsec;
}

caf::resumable* take(std::deque<caf::resumable*>& from) {
  ENSURE(!from.empty());
  auto job = from.front();
  from.pop_front();
  return job;
}

} // namespace

// -- a thread that runs actors ------------------------------------------------

class worker_pool::worker : public executor {
public:
  worker(worker_pool& pool, sleeper& sleep_state)
    : executor(pool), sleep_state_(sleep_state) {}

  void run() {
    sampled_cpu_ns_ = used_ns();
    while (auto job = next())
      if (resume(job))
        runs_ = runs_max; // fetch what has arrived meanwhile
  }

private:
  caf::resumable* next() {
    bool continues = owned_ != no_lane && !local_.empty() && blocking_.empty();
    if (owned_ == all_lanes)
      continues = continues && !pool_.any_ready();
    if (continues && ++runs_ < runs_max)
      return take_local();
    runs_ = 0;
    // Spawning an actor turns CAF's log bookkeeping on again.
    caf::logger::set_current_actor_system(nullptr);
    return pool_.exchange(*this, sleep_state_);
  }

  sleeper& sleep_state_;
  size_t runs_ = 0; // since the last exchange
};

worker_pool::executor::executor(worker_pool& pool)
  : execution_unit(&pool.system()), pool_(pool) {}

void worker_pool::executor::exec_later(caf::resumable* job) {
  bool here = owned_ == all_lanes || pool_.lane_count_ == 1 ||
              (owned_ != no_lane && pool_.lane_of(*job) == owned_);
  (blocks(*job) ? blocking_ : here ? local_ : remote_).push_back(job);
}

// A request passes through several actors, each of which queues the next one
// behind the long work. It would otherwise wait for one time slice per actor.
caf::resumable* worker_pool::executor::take_local() {
  ENSURE(!local_.empty());
  if (local_.front() == yielded_ && local_.size() > 1 &&
      std::chrono::steady_clock::now() < yields_until_)
    local_.push_back(take(local_));
  return take(local_);
}

// Long work sends itself a message between its slices, so it never runs out of
// messages. Requeueing every actor after a few messages would break up the
// batches of the others; hence only an actor that has run for long yields, and
// for as long as it has run.
bool worker_pool::executor::resume(caf::resumable* job) {
  // A blocking actor yields after each message, to those that it has woken.
  const bool blocking = blocks(*job);
  // Other actors need their lane, and no lane waits for a blocking actor.
  ENSURE(blocking == (owned_ == no_lane));
  std::optional<std::chrono::steady_clock::time_point> start;
  while (job->resume(this, 1) == caf::resumable::resume_later) {
    const auto now = std::chrono::steady_clock::now();
    if (!start)
      start = now;
    if (!blocking && now < *start + time_slice)
      continue;
    exec_later(job);
    if (!blocking) {
      yielded_ = job;
      yields_until_ = now + (now - *start);
    }
    return !blocking;
  }
  intrusive_ptr_release(job);
  return false;
}

void worker_pool::inline_executor::run(
  std::chrono::steady_clock::time_point until) {
  // One sync takes two messages: the log writer receives entries, then syncs.
  int blocking_left = 2;
  ++pool_.inline_active_;
  bool runs = pool_.begin(*this);
  while (runs && std::chrono::steady_clock::now() < until) {
    if (!local_.empty()) {
      resume(take_local());
    } else if (!blocking_.empty() && blocking_left-- > 0) {
      auto job = take(blocking_);
      pool_.change([this] { pool_.release_lanes(*this); }); // others may run
      resume(job);
      runs = pool_.begin(*this);
    } else {
      break;
    }
  }
  pool_.change([this] { pool_.release_lanes(*this); });
  ENSURE(local_.empty() && remote_.empty() && blocking_.empty());
  --pool_.inline_active_;
}

// -- ready queues -------------------------------------------------------------

size_t worker_pool::lane_of(const caf::resumable& job) const {
  if (lane_count_ == 1)
    return 0;
  if (auto named = named_lane(job))
    return *named % lane_count_;
  // An arbitrary but stable choice.
  constexpr size_t spacing = 64;
  return reinterpret_cast<size_t>(&job) / spacing % lane_count_;
}

void worker_pool::put(caf::resumable* job) {
  auto& to = lanes_[shared_ ? lane_of(*job) : 0];
  to.ready.push_back(job);
  ++actors_moved_;
  to.has_ready.store(true, std::memory_order_relaxed);
}

void worker_pool::put(jobs& from) {
  for (auto job : from)
    put(job);
  from.clear();
}

void worker_pool::splice(lane& to, jobs& from) {
  if (from.empty())
    return;
  actors_moved_ += std::min(from.size(), to.ready.size());
  if (from.size() > to.ready.size()) {
    from.insert(from.begin(), to.ready.begin(), to.ready.end());
    to.ready.swap(from);
  } else {
    to.ready.insert(to.ready.end(), from.begin(), from.end());
  }
  from.clear();
  to.has_ready.store(true, std::memory_order_relaxed);
}

uint64_t worker_pool::actors_moved() {
  const std::lock_guard lock{mutex_};
  return actors_moved_;
}

void worker_pool::account(executor& owner) {
  if (!owner.sampled_cpu_ns_)
    return;
  const auto now = used_ns();
  const auto used = now - *owner.sampled_cpu_ns_;
  owner.sampled_cpu_ns_ = now;
  if (owner.owned_ == no_lane) {
    blocked_ns_ += used;
    return;
  }
  // The time of a thread that owned all lanes is divided evenly among them.
  const auto parts =
    owner.owned_ == all_lanes ? static_cast<int64_t>(lane_count_) : 1;
  for (size_t i = 0; i < lane_count_; ++i)
    if (owner.owned_ == i || owner.owned_ == all_lanes)
      lanes_[i].busy_ns += used / parts;
  worked_ns_ += used;
  if (shared_ || lane_count_ == 1 ||
      worked_ns_ <
        (lane_count_ == 2 ? single_thread_of_two_ns : single_thread_ns))
    return;
  const auto elapsed = std::chrono::steady_clock::now() - since_;
  shared_ = static_cast<double>(worked_ns_) >
            cpu_share_min * static_cast<double>(elapsed / 1ns);
  restart_sample();
  if (shared_) {
    auto waiting = std::exchange(lanes_[0].ready, {});
    put(waiting);
  }
}

void worker_pool::restart_sample() {
  worked_ns_ = 0;
  since_ = std::chrono::steady_clock::now();
}

void worker_pool::release_lanes(executor& owner) {
  account(owner);
  if (!shared_ || lane_count_ == 1)
    splice(lanes_[0], owner.local_);
  else if (owner.owned_ < lane_count_)
    splice(lanes_[owner.owned_], owner.local_);
  else
    put(owner.local_);
  put(owner.remote_);
  blocking_.insert(blocking_.end(), owner.blocking_.begin(),
                   owner.blocking_.end());
  owner.blocking_.clear();
  for (size_t i = 0; i < lane_count_; ++i)
    if (owner.owned_ == i || owner.owned_ == all_lanes) {
      ENSURE(lanes_[i].taken && taken_ > 0);
      lanes_[i].taken = false;
      --taken_;
    }
  if (owner.owned_ == all_lanes && tables_)
    tables_->single_threaded = false;
  owner.owned_ = no_lane;
  if (taken_ == 0 && free_lane(0) == no_lane) {
    worked_ns_ = 0;
    shared_ = shares_always_;
  }
}

size_t worker_pool::free_lane(size_t after) const {
  auto waits = [this](size_t i) {
    return !lanes_[i].taken && !lanes_[i].ready.empty();
  };
  for (size_t n = 1; n <= lane_count_; ++n)
    if (auto i = (after + n) % lane_count_; waits(i))
      return i;
  return no_lane;
}

size_t worker_pool::threads_needed() const {
  size_t waiting = 0;
  for (size_t i = 0; i < lane_count_; ++i)
    waiting += lanes_[i].taken ? 0 : lanes_[i].ready.size();
  return blocking_.size() + (waiting > waiting_max * taken_ ? 1 : 0);
}

template <class Change>
void worker_pool::change(Change update) {
  std::unique_lock lock{mutex_};
  update();
  wake_one(lock);
}

void worker_pool::wake_one(std::unique_lock<std::mutex>& lock) {
  if (idle_.empty() || threads_needed() <= woken_)
    return lock.unlock();
  ++woken_;
  auto next = idle_.back();
  idle_.pop_back();
  ENSURE(!next->woken);
  next->woken = true;
  lock.unlock(); // otherwise the thread would wake only to block
  next->wake.notify_one();
}

void worker_pool::enqueue(caf::resumable* job) {
  change([&] {
    if (blocks(*job))
      blocking_.push_back(job);
    else
      put(job);
  });
}

bool worker_pool::begin(executor& owner) {
  std::lock_guard lock{mutex_};
  if (taken_ != 0)
    return false;
  take_all(owner);
  return true;
}

bool worker_pool::any_ready() const {
  for (size_t i = 0; i < lane_count_; ++i)
    if (lanes_[i].has_ready.load(std::memory_order_relaxed))
      return true;
  return false;
}

void worker_pool::take_ready(executor& owner) {
  ENSURE(owner.owned_ == all_lanes);
  for (size_t i = 0; i < lane_count_; ++i) {
    auto& source = lanes_[i];
    owner.local_.insert(owner.local_.begin(), source.ready.begin(),
                        source.ready.end());
    source.ready.clear();
    source.count_fetch(owner.local_.size());
    source.has_ready.store(false, std::memory_order_relaxed);
  }
}

void worker_pool::lane::count_fetch(size_t waiting) {
  constexpr size_t short_queue_max = 1024;
  ++fetches;
  if (waiting <= short_queue_max)
    ++turn;
}

void worker_pool::lane::acquire() {
  taken = true;
  count_fetch(ready.size());
  const int failure = ::pthread_getcpuclockid(::pthread_self(), &owner_clock);
  ENSURE(failure == 0);
}

void worker_pool::take_all(executor& owner) {
  ENSURE(taken_ == 0 && owner.owned_ == no_lane);
  // Actors that it woke before it owned the lanes.
  owner.local_.insert(owner.local_.end(), owner.remote_.begin(),
                      owner.remote_.end());
  owner.remote_.clear();
  for (size_t i = 0; i < lane_count_; ++i)
    lanes_[i].acquire();
  taken_ = lane_count_;
  owner.owned_ = all_lanes;
  if (worked_ns_ == 0)
    restart_sample();
  if (tables_)
    tables_->single_threaded = true;
}

void worker_pool::take_lane(executor& owner, size_t index) {
  auto& from = lanes_[index];
  ENSURE(!from.taken && owner.owned_ == no_lane && owner.local_.empty());
  from.acquire();
  ++taken_;
  owner.owned_ = index;
  owner.local_.swap(from.ready);
  from.has_ready.store(false, std::memory_order_relaxed);
}

caf::resumable* worker_pool::exchange(executor& owner, sleeper& sleep_state) {
  std::unique_lock lock{mutex_};
  if (owner.owned_ == all_lanes && !shared_) {
    take_ready(owner);
    if (!owner.local_.empty()) {
      if (++owner.exchanges_ % exchanges_per_sample == 0)
        account(owner);
      blocking_.insert(blocking_.end(), owner.blocking_.begin(),
                       owner.blocking_.end());
      owner.blocking_.clear();
      wake_one(lock);
      return owner.take_local();
    }
  }
  auto previous = owner.owned_;
  release_lanes(owner);
  caf::resumable* job = nullptr;
  while (!job) {
    auto next =
      free_lane(previous == no_lane || previous == all_lanes ? 0 : previous);
    // A running thread continues; blocking actors go to one that was idle.
    if (next != no_lane && (previous != no_lane || blocking_.empty())) {
      if (taken_ == 0 && !shared_) {
        take_all(owner);
        take_ready(owner);
      } else {
        take_lane(owner, next);
      }
      job = owner.take_local();
    } else if (!blocking_.empty()) {
      job = take(blocking_);
    } else if (stopping_) {
      return nullptr;
    } else {
      previous = no_lane;
      idle_.push_back(&sleep_state);
      sleep_state.wake.wait(lock,
                            [&] { return sleep_state.woken || stopping_; });
      if (std::exchange(sleep_state.woken, false))
        --woken_;
      else
        std::erase(idle_, &sleep_state);
    }
  }
  wake_one(lock);
  return job;
}

std::vector<double> worker_pool::busy() const {
  constexpr double nanosecond = 1e-9;
  std::vector<double> out;
  for (size_t i = 0; i < lane_count_; ++i)
    out.push_back(static_cast<double>(lanes_[i].busy_ns) * nanosecond);
  out.push_back(static_cast<double>(blocked_ns_) * nanosecond);
  return out;
}

std::vector<lane_sample> worker_pool::sample_lanes() {
  std::vector<lane_sample> out(lane_count_);
  const std::lock_guard lock{mutex_};
  for (size_t i = 0; i < lane_count_; ++i)
    if (lanes_[i].taken)
      out[i] = {lanes_[i].turn, used_ns(lanes_[i].owner_clock),
                lanes_[i].fetches};
  return out;
}

void worker_pool::set_lane_tables(std::shared_ptr<actors::lane_tables> lanes) {
  std::lock_guard lock{mutex_};
  tables_ = std::move(lanes);
}

// Takes effect when the pool is next idle.
void worker_pool::share_always() {
  std::lock_guard lock{mutex_};
  shares_always_ = true;
}

void worker_pool::await_quiet() {
  constexpr auto poll_interval = std::chrono::microseconds(20);
  auto quiet = [this] {
    std::lock_guard lock{mutex_};
    return stopping_ ||
           (idle_.size() == num_workers() + 1 && inline_active_ == 0 &&
            blocking_.empty() && free_lane(0) == no_lane);
  };
  while (!quiet())
    std::this_thread::sleep_for(poll_interval);
}

// -- start and stop -----------------------------------------------------------

void worker_pool::start() {
  lane_count_ = num_workers();
  ENSURE(lane_count_ > 0);
  lanes_ = std::make_unique<lane[]>(lane_count_);
  // One extra thread for blocking actors.
  for (size_t n = 0; n <= num_workers(); ++n)
    threads_.emplace_back([this, &sleep_state = sleepers_.emplace_back()] {
      actors::set_thread_name("actors");
      worker{*this, sleep_state}.run();
    });
  threads_.emplace_back([this] {
    actors::set_thread_name("actors.clock");
    clock_.run_dispatch_loop();
  });
  abstract_coordinator::start();
}

void worker_pool::stop() {
  {
    std::lock_guard lock{mutex_};
    stopping_ = true;
    for (auto thread_state : idle_)
      thread_state->wake.notify_one();
  }
  stop_actors();
  clock_.cancel_dispatch_loop();
  for (auto& thread : threads_)
    thread.join();
  for (size_t i = 0; i < lane_count_; ++i)
    for (auto job : lanes_[i].ready)
      cleanup_and_release(job);
  for (auto job : blocking_)
    cleanup_and_release(job);
}

} // namespace queen::net
