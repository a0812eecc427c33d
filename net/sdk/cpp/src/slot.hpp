// One unit of a worker's concurrency: a thread and a connection that run one
// partition at a time.

#pragma once

#include "net/sdk/cpp/src/batch_run.hpp"
#include "net/sdk/cpp/src/suspect_gate.hpp"

namespace queen::sdk {

class slot {
public:
  slot(worker_context& worker, size_t index);

  /// Until the worker stops.
  void run();
  /// Aborts the running handler. Any thread may call it.
  void abort();

private:
  void release_gate();
  void run_next();
  /// Starts renewing the batch's lease, and makes it the next to run.
  void enqueue(leased_batch batch);
  /// Takes the gate if the batch may crash the process. Returns false if it has
  /// handed the batch back instead.
  bool admit_suspect(const message& first);
  void set_current(std::shared_ptr<batch_run> batch);
  std::shared_ptr<batch_run> current();

  worker_context& worker_;
  size_t index_;
  channel link_;
  // A commit sets these, under the lock of the current batch.
  std::shared_ptr<batch_run> next_;
  std::unique_ptr<suspect_gate> gate_;      // of the running batch
  std::unique_ptr<suspect_gate> next_gate_; // held if `next_` is a suspect
  std::mutex mutex_;
  std::shared_ptr<batch_run> current_;
  alarm alarm_; // last: its thread uses the members above
};

} // namespace queen::sdk
