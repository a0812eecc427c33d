// Lets the calls of several threads share one request. The thread of the oldest
// waiting call sends for all that fit, so there is no background thread.
// Thread-safe.

#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <exception>
#include <iterator>
#include <list>
#include <mutex>
#include <vector>

namespace queen::sdk {

template <class Call>
class request_merger {
public:
  using group = std::vector<Call*>;

  /// A request waits while `in_flight_max` others are in flight. One that is
  /// older than `overtake_after` no longer counts, so that a lost response
  /// delays only its own calls.
  explicit request_merger(
    size_t in_flight_max,
    std::chrono::milliseconds overtake_after = std::chrono::milliseconds{100})
    : in_flight_max_(in_flight_max), overtake_after_(overtake_after) {}

  /// Returns when some thread has completed `call`, or throws what that
  /// thread's `send` threw. If it falls to this thread:
  /// - `linger()` may block, to let more calls arrive;
  /// - `fits(call)` sees each waiting call in order, until it returns false.
  ///   The first, which is `call`, is always taken;
  /// - `send(group)` returns how many calls it has completed, from the front
  ///   and at least one. The others go on waiting.
  template <class Linger, class Fits, class Send>
  void submit(Call& call, Linger linger, Fits fits, Send send) {
    waiter self{call};
    std::unique_lock lock{mutex_};
    waiting_.push_back(&self);
    self.wake.wait(lock, [&] {
      return self.is_done || (!waiting_.empty() && waiting_.front() == &self);
    });
    if (!self.is_done) {
      while (clock::now() < next_departure())
        self.wake.wait_until(lock, next_departure());
      lock.unlock();
      linger();
      lock.lock();
      std::vector<waiter*> taken;
      while (!waiting_.empty() &&
             (fits(waiting_.front()->call) || taken.empty())) {
        taken.push_back(waiting_.front());
        waiting_.pop_front();
      }
      send_for(taken, send, lock);
    }
    if (self.failure)
      std::rethrow_exception(self.failure);
  }

private:
  using clock = std::chrono::steady_clock;

  struct waiter {
    Call& call;
    std::condition_variable wake = {};
    bool is_done = false;
    std::exception_ptr failure = {};
  };

  clock::time_point next_departure() const {
    if (departures_.size() < in_flight_max_)
      return {};
    return *std::prev(departures_.end(),
                      static_cast<std::ptrdiff_t>(in_flight_max_)) +
           overtake_after_;
  }

  template <class Send>
  void send_for(const std::vector<waiter*>& taken, Send& send,
                std::unique_lock<std::mutex>& lock) {
    auto departure = departures_.insert(departures_.end(), clock::now());
    wake_oldest();
    lock.unlock();
    size_t completed = taken.size();
    std::exception_ptr failure;
    try {
      group calls;
      for (auto* member : taken)
        calls.push_back(&member->call);
      completed = send(calls);
    } catch (...) {
      failure = std::current_exception();
    }
    lock.lock();
    departures_.erase(departure);
    for (size_t i = 0; i < taken.size(); ++i) {
      if (i > 0 && i >= completed) {
        waiting_.push_back(taken[i]);
        continue;
      }
      taken[i]->is_done = true;
      taken[i]->failure = failure;
      taken[i]->wake.notify_one();
    }
    wake_oldest();
  }

  void wake_oldest() {
    if (!waiting_.empty())
      waiting_.front()->wake.notify_one();
  }

  const size_t in_flight_max_;
  const std::chrono::milliseconds overtake_after_;
  std::mutex mutex_;
  std::deque<waiter*> waiting_;
  std::list<clock::time_point> departures_; // of the requests in flight
};

} // namespace queen::sdk
