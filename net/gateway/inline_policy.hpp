// Decides whether the io thread that read some requests also runs their actors
// and syncs their entries ("inline"), or submits them to the worker pool. For a
// few small requests, waking other threads costs more than the work itself;
// many or large requests finish sooner on several threads. Pure: time is an
// input.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace queen::net {

class inline_policy {
public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;

  /// Time limit of one inline round (actors, sync, responses). The pool takes
  /// over what is left. `event_loop` deals with a call that does not return.
  static constexpr std::chrono::milliseconds round_max{5};
  /// Maximum requests per round.
  static constexpr size_t batch_max = 32;

  enum class action : uint8_t {
    use_pool,
    read_more, // more requests may share the sync
    run_inline // call `record_round` afterwards
  };

  /// Without `allow_batches`, only a single request runs inline.
  explicit inline_policy(bool allow_batches) : allow_batches_(allow_batches) {}

  /// Called at the end of an event-loop iteration. `pending` requests have not
  /// been submitted yet; `inflight` ones have no response yet, not counting
  /// long polls.
  action decide(size_t pending, size_t inflight, time_point now);
  void record_round(time_point start, time_point end);
  /// The number of requests that may run inline together at `now`.
  size_t inline_limit(time_point now) const;

private:
  bool allow_batches_;
  size_t last_pending_ = 0; // if the last decision was `read_more`
  size_t last_batch_ = 0;   // size of the last round
  duration mean_round_{};   // moving average over batched rounds
  time_point no_inline_until_{}, no_batches_until_{};
};

} // namespace queen::net
