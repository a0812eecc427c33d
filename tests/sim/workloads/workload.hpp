// What clients do, and what must have come of it. A workload starts clients
// (see client.hpp), which record what they asked and heard; when the faults are
// over and the clients have ended, it reads everything back and hands both to
// the checkers.

#pragma once

#include "tests/sim/checkers/partition_log.hpp"
#include "tests/sim/world.hpp"

#include <algorithm>
#include <set>

namespace queen::sim {

struct workload_options {
  domain::uuid tenant = domain::default_tenant();
  uint32_t calls = 200;     // that the clients make together, more or less
  bool large = false;       // messages of up to 64 KiB
  bool long_leases = false; // that outlast a run; then no worker dies
};

class workload {
public:
  workload(world& in, workload_options what)
    : in_(in), options_(what), calls_left_(what.calls) {}
  virtual ~workload() = default;

  /// Before any workload has written, even in `prepare`.
  virtual void observe() {}
  /// Before the faults, and before any workload starts. It may let time pass.
  virtual void prepare() {}
  virtual void start() = 0;
  /// When all have gone home.
  void start_again(uint32_t calls) {
    calls_left_ = calls;
    start();
  }
  /// All clients have gone home.
  virtual bool done() const { return at_work_ == 0; }
  virtual complaints check() = 0;
  /// After every workload's `check`, so it may restart the cluster.
  virtual complaints check_last() { return {}; }

protected:
  /// Held by a client for as long as it works.
  class client_scope {
  public:
    explicit client_scope(workload& of) : of_(of) { ++of_.at_work_; }
    ~client_scope() { --of_.at_work_; }
    client_scope(const client_scope&) = delete;

  private:
    workload& of_;
  };

  /// For those who work after the end of all faults. Who is busy much longer
  /// than that takes never ends.
  void until_done();
  /// Takes one call from what is left; false: the client should end.
  bool more() { return calls_left_ > 0 && calls_left_-- > 0; }
  uint32_t calls_left() const { return calls_left_; }
  uint64_t below(uint64_t bound) { return in_.random_below(bound); }
  /// Up to so long.
  world::sleeping pause(int64_t most_us) {
    return in_.sleep(
      static_cast<int64_t>(below(static_cast<uint64_t>(most_us))));
  }
  std::string fresh_name(const char* prefix) {
    return prefix + std::to_string(++last_name_);
  }

  // -- calls ------------------------------------------------------------------
  domain::transaction call(domain::request_kind kind);
  /// Whether a leader has reached the level from which an ack completes only
  /// its message, and may say `through`. Below it, every ack is cumulative.
  bool has_exact_acks() const;
  domain::push_item message(std::string queue, std::string partition,
                            std::string id, std::string payload = {});
  /// Everything that a partition has, after the end.
  log_read read_back(const std::string& queue, const std::string& partition);
  /// The same, with payloads.
  struct stored {
    std::string id, payload;
    int64_t created_at;
  };
  std::vector<stored> messages_of(const std::string& queue,
                                  const std::string& partition);
  domain::kv_result value_of(const std::string& ns, const std::string& key);

  world& in_;
  workload_options options_;

private:
  uint32_t calls_left_;
  uint32_t at_work_ = 0;
  uint64_t last_name_ = 0;
  mutable bool has_exact_acks_ = false;
};

} // namespace queen::sim
