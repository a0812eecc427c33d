// Runs the handler for each message of one leased batch. The slot's thread
// calls `run`. While it is inside the handler, the slot's alarm thread commits
// earlier steps and enforces the timeout through `on_alarm`.

#pragma once

#include "net/sdk/cpp/src/alarm.hpp"
#include "net/sdk/cpp/src/ledger.hpp"
#include "net/sdk/cpp/src/overdue_call.hpp"

namespace queen::sdk {

class batch_run {
public:
  batch_run(worker_context& worker, channel& connection, size_t slot,
            alarm& timer, leased_batch batch, next_batch_handler on_next,
            std::function<void()> on_wait_for_room);
  ~batch_run();
  batch_run(const batch_run&) = delete;
  batch_run& operator=(const batch_run&) = delete;

  void run();
  /// Instead of `run`: returns the batch to the broker.
  void hand_back() const;
  void on_alarm();
  /// Tells the running handler to stop. Any thread may call it.
  void abort(abort_reason reason);

private:
  /// `generation` is that of the ledger when the handler call began.
  row_value read(const row_id& row, size_t generation);
  /// Nothing if the handler returned, else the ack for its failure.
  std::optional<ack_options> call_handler(step_context& context);
  /// Hands the batch back and returns false if no handler may start.
  bool admit();
  void run_steps();
  /// Ends the lease as the abort reason requires.
  void settle_abort();

  worker_context& worker_;
  alarm& alarm_;
  const std::vector<message> messages_;
  std::atomic<bool> lease_lost_{false};
  const batch_link link_;
  cancellation cancel_;

  std::mutex mutex_; // of everything below; free while the handler runs
  ledger ledger_;
  struct running_call {
    steady::time_point deadline;
    size_t generation;
  };
  std::optional<running_call> running_;
  std::optional<overdue_call> overdue_; // from the timeout to the return
};

} // namespace queen::sdk
