// A scenario drives the broker and counts what it did. Every answer is checked:
// a wrong one is thrown and ends the run.

#pragma once

#include "bench/load/connection.hpp"
#include "bench/load/histogram.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace queen::bench {

using clock = std::chrono::steady_clock;

struct settings {
  std::vector<target> nodes = {}; // the one that leads first
  int workers = 64;
  int batch = 10;
  int steps = 1; // guide, steps: per request
  uint64_t partitions = 200;
  int payload_bytes = 256;
  double seconds = 10;
  double rate = 900;        // open loops: steps or events a second
  uint64_t count = 1000000; // timers: how many are pending
  bool frames = false;      // txn, push: binary bodies in place of JSON
  bool ack_last = false;    // txn, steps: one ack completes the whole batch
  int flow_keys = 0;        // steps: named keys of a flow policy; 0: none
};

struct outcome {
  uint64_t operations = 0;
  uint64_t messages = 0;
  double seconds = 0;
  histogram latency; // microseconds, of one operation
  std::map<std::string, double> extra;

  void count(uint64_t moved, clock::time_point since);
  /// Makes steps the operations. The latency remains that of a request.
  void count_steps(uint64_t steps, uint64_t backlog);
};

/// What a scenario may ask for beside its connections.
struct rig {
  /// Called when the measured part begins and ends, so that what the broker
  /// used is read around it and not around the preparation.
  std::function<void()> begin, end;
  /// Between a preparation that leaves the broker work, and the measured part.
  std::function<void()> settle;
  std::function<uint64_t()> resident_bytes; // of the broker, now
  /// SIGKILL for the node that leads, and its start on the same directory.
  std::function<void()> kill_leader, revive;
};

using scenario = outcome (*)(const settings&, const rig&);

outcome run_guide(const settings&, const rig&);
outcome run_txn(const settings&, const rig&);
outcome run_steps(const settings&, const rig&);
outcome run_sdk_worker(const settings&, const rig&);
outcome run_sdk_loop(const settings&, const rig&);
outcome run_latency(const settings&, const rig&);
outcome run_push(const settings&, const rig&);
outcome run_pop_ack(const settings&, const rig&);
outcome run_longpoll(const settings&, const rig&);
outcome run_kv(const settings&, const rig&);
outcome run_timers(const settings&, const rig&);
outcome run_pipeline(const settings&, const rig&);
outcome run_failover(const settings&, const rig&);
/// Wants a broker that unloads what is idle after this time.
inline constexpr int idle_unload_seconds = 2;
outcome run_many_partitions(const settings&, const rig&);
outcome run_spread(const settings&, const rig&);
outcome run_dead_letters(const settings&, const rig&);
outcome run_delete(const settings&, const rig&);
outcome run_fairness(const settings&, const rig&);
outcome run_idle(const settings&, const rig&);

// A backlog lasts for these rates.
inline constexpr double steps_per_s_max = 25000, acks_per_s_max = 1000000;

/// The steps that a backlog must hold. Batched steps run faster.
inline uint64_t backlog_steps(const settings& config) {
  const double speedup = config.steps > 1 ? 3 : 1;
  return static_cast<uint64_t>(steps_per_s_max * speedup * config.seconds);
}

// -- loops --------------------------------------------------------------------

/// One operation on one connection: how many messages it moved. 0: nothing was
/// there to do, and nothing is counted.
using step = std::function<awaitable<uint64_t>(connection&)>;

/// Every worker runs `what` again and again until the time is over.
/// `open` runs once on each connection, before anything is measured.
void closed_loop(const settings& s, const rig& watch, outcome& out,
                 const step& what, const step& open = {});
/// One consumer waits, one producer pushes: the time from the push's first byte
/// to the message in the consumer's hands.
using call = std::function<awaitable<void>(connection&)>;
outcome ping_loop(const settings& s, const rig& watch, const call& push,
                  const call& wait, const step& open = {});
/// Starts `rate` steps a second whatever the broker does and counts each from
/// when it should have started: coordinated omission is corrected.
void open_loop(const settings& s, const rig& watch, outcome& out,
               const step& what);
/// Runs `what` on so many connections until each has answered 0.
void until_done(const settings& s, int connections, const step& what);

/// Starts it on the loop; what it throws comes out of `io.run()`.
void spawn(asio::io_context& io, awaitable<void> what);
awaitable<void> sleep_until(clock::time_point when);

// -- shared by the scenarios --------------------------------------------------

inline uint64_t micros(clock::duration time) {
  return static_cast<uint64_t>(
    std::chrono::duration_cast<std::chrono::microseconds>(time).count());
}
inline double seconds_since(clock::time_point start) {
  return std::chrono::duration<double>(clock::now() - start).count();
}

/// Throws unless the answer has this status and `text` in its body.
void expect(const answer& got, int status, std::string_view text);

/// A name that no earlier run used.
std::string fresh_name(std::string_view what);

/// A JSON string of that many bytes, its quotes included.
std::string payload_of(int bytes);

/// `{"items":[…]}` of `count` messages for one partition.
void write_push(std::string& body, std::string_view queue,
                std::string_view partition, std::string_view payload,
                uint64_t count);
/// One pushed item; an empty id lets the broker mint one.
void append_item(std::string& body, std::string_view queue,
                 std::string_view partition, std::string_view payload,
                 std::string_view id = {});

/// Pushes `messages` into `queue`, spread evenly over the partitions p0, p1, …
void preload(const settings& s, const std::string& queue, uint64_t messages);

/// The text between the end of `name` and the next quote, from `at` on, which
/// moves behind it. Empty: there is none.
std::string_view next_field(std::string_view body, std::string_view name,
                            size_t& at);

/// The transaction ids of a whole partition, read by offset.
awaitable<std::vector<std::string>>
read_ids(connection& c, const std::string& queue, const std::string& partition);

/// What a pop of one partition answered, as slices of its body.
struct popped {
  std::string_view lease_id, partition_id;
  std::vector<std::string_view> transaction_ids;
};
popped read_popped(std::string_view body);
/// The same for each partition of a pop that leased several.
std::vector<popped> read_partitions(std::string_view body);

/// The `next` of a response to steps, or empty if nothing was ready. Throws
/// unless every step committed.
std::string_view next_batch(const answer& response);

/// The body of an ack of all of them.
void write_acks(std::string& body, const popped& batch,
                std::string_view status);

} // namespace queen::bench
