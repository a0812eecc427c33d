// Runs the handler for each message of one leased batch. The slot's thread
// calls `run`. While it is inside the handler, the slot's alarm thread commits
// earlier steps and enforces the timeout through `on_alarm`.

#pragma once

#include "net/client/sdk/alarm.hpp"
#include "net/client/sdk/ledger.hpp"

namespace queen::sdk {

class batch_run;

/// One handler call. Only the handler's thread uses it.
struct step_context {
  batch_run& batch;
  const worker_options& options;
  const message& input;
  size_t generation; // of the ledger when the call began
  effects staged = {};
  bool is_repeat = false; // `once` found its marker
};

class batch_run {
public:
  batch_run(worker_context& worker, channel& link, alarm& timer,
            leased_batch batch, next_batch_handler on_next);
  ~batch_run();
  batch_run(const batch_run&) = delete;
  batch_run& operator=(const batch_run&) = delete;

  void run();
  void on_alarm();
  /// Tells the running handler to stop. Any thread may call it.
  void abort(abort_reason reason);

  /// The row as the earlier steps leave it.
  row_value read(const row_id& row, size_t generation);
  /// The default partition of a step's outputs. It omits the suffix that an
  /// unordered queue adds, which would grow along a chain of jobs.
  std::string output_partition(const message& input);
  std::stop_token stop_token() const { return aborted_.get_token(); }
  abort_reason why_aborted() const { return abort_reason_; }

private:
  /// Nothing if the handler returned, else the ack for its failure.
  std::optional<ack_options> call_handler(step_context& context);
  /// Ends the lease as the abort reason requires.
  void settle_abort();

  worker_context& worker_;
  alarm& alarm_;
  const std::vector<message> messages_;
  std::atomic<bool> lease_lost_{false};
  std::atomic<abort_reason> abort_reason_{abort_reason::none};
  std::stop_source aborted_;

  std::mutex mutex_; // of everything below; free while the handler runs
  ledger ledger_;
  struct running_call {
    steady::time_point deadline;
    size_t generation;
  };
  std::optional<running_call> running_;
};

} // namespace queen::sdk
