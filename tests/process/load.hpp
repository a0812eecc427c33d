// Clients that write steps through all nodes of a cluster while a test does
// something to it, and what must be there afterwards.

#pragma once

#include "tests/process/ledger.hpp"
#include "tests/support/cluster.hpp"

#include <atomic>
#include <chrono>
#include <mutex>
#include <thread>

namespace queen::test {

using clock_type = std::chrono::steady_clock;

int64_t ms_since(clock_type::time_point start);

/// A transaction's answer says that it was carried out.
bool committed(const answer& got);

/// Writers that go round the nodes and note what they were told.
class load {
public:
  /// An answer that takes longer counts as none: a node that was stopped takes
  /// calls and gives none.
  load(cluster& nodes, ledger& book, int patience_seconds = 3);
  ~load() { stop(); }
  load(const load&) = delete;
  load& operator=(const load&) = delete;

  void stop();
  /// Of the calls that were answered, in ms.
  int64_t slowest() const { return slowest_; }
  /// Of the answers since the last call.
  std::string latencies();
  /// What the last call of unknown outcome was told. Only after stop().
  const std::string& last_unknown() const { return last_unknown_; }

private:
  void write(int writer);

  cluster& nodes_;
  ledger& book_;
  const int patience_seconds_;
  std::atomic<bool> over_{false};
  std::atomic<int64_t> slowest_{0};
  std::mutex mutex_;
  std::vector<int64_t> took_;
  std::string last_unknown_;
  std::vector<std::thread> threads_;
};

void wait_for_answers(const ledger& book, uint64_t more);

/// Every node has the steps that were answered, whole and once.
void check_everywhere(cluster& nodes, const ledger& book);

} // namespace queen::test
