// Admission control: decides which client requests are submitted, which wait
// for memory or their turn, and which are shed or time out. It owns each
// request from arrival until the broker core replies, even after the client has
// disconnected or been rejected, so that any lease the request obtains can be
// released. Pure: time is an input and decisions go to the `delegate`. Used by
// the HTTP front end and by the simulator.

#pragma once

#include "actors/domain/commands.hpp"
#include "actors/domain/replies.hpp"
#include "actors/node/admission/fair_scheduler.hpp"
#include "config/memory_budget.hpp"

#include <map>
#include <set>
#include <unordered_map>

namespace queen::actors {

struct admission_limits {
  uint64_t bytes_max = 128ull << 20;
  int64_t hold_us = 1'000'000;     // maximum wait for memory
  int64_t timeout_us = 30'000'000; // maximum wait for the reply
  bool fair = true;                // false: no request waits for its turn
  int64_t delay_max_us = 100'000;  // see fair_scheduler
};

class admission {
public:
  /// The front end derives from this to add what it needs for the response.
  struct pending_request {
    virtual ~pending_request() = default;
    std::shared_ptr<const domain::command> command;
    uint32_t group = 0;
    uint64_t bytes = 0;         // of the request
    uint64_t working_bytes = 0; // what executing it takes beyond `bytes`
    memory_budget::allocation
      reservation;          // already held if the body arrived slowly
    int64_t timeout_us = 0; // 0: use the default
    uint64_t client = 0;    // the requests of one client keep their order
    // -- maintained by admission ----------------------------------------------
    int64_t deadline_us = 0;
    enum class state : uint8_t {
      held,   // waits for memory
      queued, // waits for its turn
      submitted,
      abandoned
    } stage = state::held;
    fair_scheduler::permit permit;
    bool may_wait = false;
    uint8_t extensions = 0; // of its deadline
  };

  class delegate {
  public:
    virtual ~delegate() = default;
    /// Sends the request to its tenant group. Every reply must be passed to
    /// `complete`.
    virtual void send_to_core(uint64_t id, const pending_request& request) = 0;
    /// The client no longer waits: release any lease that the request holds or
    /// is about to get, then pass a reply for `done` to `complete`.
    virtual void cancel(const pending_request& request, uint64_t done) = 0;
    /// Responds to the client with an error.
    virtual void reject(pending_request& request, const error& reason) = 0;
    /// Whether this node knows a leader of the Raft group.
    virtual bool has_leader(uint32_t group) const = 0;
    /// A steady clock for measuring latency.
    virtual int64_t steady_us() const = 0;
  };

  /// `budget` and `workloads` may be shared; if null, private ones are created.
  admission(admission_limits limits, delegate& output,
            std::shared_ptr<memory_budget> budget = nullptr,
            std::shared_ptr<workload_monitor> workloads = nullptr);

  /// Returns the request's id. The request may be rejected before this returns.
  uint64_t admit(std::unique_ptr<pending_request> request);
  /// Removes a request that the broker core has replied to; null if it is
  /// unknown. An abandoned request has no client, so its leases must be
  /// released.
  std::unique_ptr<pending_request> complete(uint64_t id);
  /// The broker core has replied, but the response has to wait. The request
  /// stays open without holding up others.
  void on_reply_deferred(uint64_t id);
  /// The request, if it has been submitted and its client is still waiting.
  const pending_request* awaited(uint64_t id) const;
  void on_disconnect(uint64_t id);
  /// The client disconnected after `complete` without receiving the response.
  void on_undelivered(std::shared_ptr<const domain::command> command,
                      uint32_t group);
  /// Call periodically with the steady clock.
  void tick(int64_t now_us);
  /// Rejects all current and future long polls.
  void drain();

  /// The number of unfinished requests, excluding long polls.
  size_t open() const { return requests_.size() - waiting_; }
  /// Whether no reply from the broker core is outstanding.
  bool idle() const { return requests_.empty(); }
  /// The number of current long polls, and of requests that ever waited for
  /// memory.
  size_t waiting() const { return waiting_; }
  uint64_t held() const { return held_total_; }
  /// For request bodies that are still arriving.
  const std::shared_ptr<memory_budget>& budget() const { return budget_; }

private:
  using request_map =
    std::unordered_map<uint64_t, std::unique_ptr<pending_request>>;

  bool reserve_memory(pending_request& request);
  int64_t timeout_for(const pending_request& request) const;
  /// Returns false if the request has to time out.
  bool extend_deadline(pending_request& request);
  fair_scheduler& scheduler_of(uint32_t group);
  /// Submits, queues or rejects a request that has its memory.
  void start(uint64_t id, pending_request& request);
  void submit(uint64_t id, pending_request& request,
              fair_scheduler::permit permit);
  void start_queued(uint32_t group);
  void release_permit(pending_request& request);
  void start_held();
  /// Detaches the request from its client. A reply may still be outstanding.
  void abandon(request_map::iterator position, const error* reason);
  void cancel(const pending_request& request);
  std::unique_ptr<pending_request> take(request_map::iterator position);

  admission_limits limits_;
  delegate& delegate_;
  std::shared_ptr<memory_budget> budget_;
  std::shared_ptr<workload_monitor> workloads_;
  std::map<uint32_t, fair_scheduler> schedulers_; // by Raft group
  request_map requests_;
  std::set<uint64_t> held_; // in arrival order
  uint64_t held_total_ = 0;
  size_t waiting_ = 0; // long polls: pops, fetches, watches
  uint64_t last_id_ = 0;
  int64_t now_us_ = 0;
  int64_t next_deadline_us_ = INT64_MAX; // lower bound of all deadlines
  bool draining_ = false;
};

} // namespace queen::actors
