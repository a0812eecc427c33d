// A scenario drives the broker and counts what it did. Every answer is checked:
// a wrong one is thrown and ends the run.

#pragma once

#include "bench/load/connection.hpp"
#include "bench/load/histogram.hpp"

#include <algorithm>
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
  bool ack_last = false; // steps: one ack completes the whole batch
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
};

using scenario = outcome (*)(const settings&, const rig&);

outcome run_guide(const settings&, const rig&);
outcome run_steps(const settings&, const rig&);
outcome run_push(const settings&, const rig&);
outcome run_pop_ack(const settings&, const rig&);

// A backlog lasts for these rates.
inline constexpr double steps_per_s_max = 25000;
inline double acks_per_s_max(const settings& config) {
  return std::min(1500000.0, 100000.0 * config.batch);
}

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
/// Runs `what` on so many connections until each has answered 0.
void until_done(const settings& s, int connections, const step& what);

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
void write_acks(std::string& body, const popped& batch);

} // namespace queen::bench
