// What this node counts of its own work. Lives on the first io thread, which
// tells it once a second to look around; what clients asked and were answered
// all of them tell. Each minute goes to the node's history.

#pragma once

#include "actors/node/node.hpp"
#include "net/http/metrics/census.hpp"
#include "net/http/metrics/history.hpp"
#include "net/http/metrics/http_counts.hpp"
#include "net/http/metrics/machine.hpp"
#include "net/http/metrics/rate_window.hpp"
#include "net/http/server.hpp"
#include "net/peer/peer_traffic.hpp"

#include <atomic>
#include <mutex>

namespace queen::net {

/// By kind.
struct actor_counts {
  std::map<std::string, uint64_t> live, waiting; // actors; messages for them
  uint64_t restarts = 0;
};

class numbers {
public:
  struct parts {
    caf::actor_system& system; // for what takes long
    actors::node& node;
    actors::environment& env;
    std::string directory; // of the data
    std::string hostname = {};
    uint64_t port = 0;
    unsigned disk_high_percent = 85;
    /// Between two looks at all queues and groups.
    std::chrono::milliseconds census_every{60'000};
    std::shared_ptr<const peer_traffic> traffic = {};
    std::shared_ptr<history> past = {}; // null: nothing is kept
    /// What each lane of actors took so far of the processors, and behind them
    /// who writes the log; in seconds.
    std::function<std::vector<double>()> lanes = {};
  };
  explicit numbers(parts of);
  ~numbers();
  numbers(const numbers&) = delete;
  numbers& operator=(const numbers&) = delete;

  using executor = std::function<void(std::function<void()>)>;
  /// Before the first tick. `background` must finish its work before this
  /// object is destroyed; `io_thread` drops work that comes after shutdown.
  void run_with(executor background, executor io_thread) {
    background_ = std::move(background);
    io_thread_ = std::move(io_thread);
  }

  /// A server's own counters, which outlive the run of the io context.
  void watch(const server_counters& edge) { edges_.push_back(&edge); }

  // From any thread.
  /// The engine gets a command of a client, which pushes so many messages.
  void asked(size_t pushes);
  /// And the client its answer.
  void answered(uint16_t route, unsigned status,
                std::chrono::microseconds took);
  void answered(const domain::command& asked, const domain::reply& answer,
                uint32_t group, domain::time_us now, uint64_t waited_ms);
  /// A turn of the io thread began so much later than it should.
  void late(std::chrono::milliseconds by);
  /// Once a second.
  void tick();
  /// The io context has ended: what is counted is kept.
  void end();

  const std::string& hostname() const { return of_.hostname; }
  const machine_numbers& machine() const { return machine_; }
  server_counters edge() const;
  const peer_traffic& traffic() const { return *of_.traffic; }
  double uptime_s() const;
  std::vector<double> lanes() const {
    return of_.lanes ? of_.lanes() : std::vector<double>{};
  }
  /// From so many used bytes on, writes that grow are refused.
  uint64_t disk_limit_bytes() const {
    return machine_.disk_total_bytes / 100 * of_.disk_high_percent;
  }
  http_counts http() const;
  /// That clients wanted to push, since the start.
  uint64_t pushes() const { return pushes_; }

  /// Sums whose rates are told; the channels of `peer_traffic` follow them,
  /// received before sent.
  enum sum : uint8_t {
    user_us,
    system_us,
    network_in,
    network_out,
    disk_read,
    disk_written,
    commands,
    commits,
    transactions,
    first_channel
  };
  static constexpr size_t channels = channel_names.size();
  using rates = rate_window<first_channel + 2 * channels>;
  /// Per second, over the last minute.
  double rate(size_t which) const { return rates_.per_second(which); }

  /// What was counted since the start, over all queues and groups.
  usage totals() const;
  /// The last minute that is over.
  const usage_map& last_minute() const { return last_minute_; }
  std::map<std::string, uint64_t> verdicts() const;
  using operation_counts = std::map<std::array<std::string_view, 3>, uint64_t>;
  operation_counts operations() const;
  /// The newest look at the queues of the groups that this node leads, by raft
  /// group.
  const std::map<uint32_t, std::shared_ptr<const census>>& seen() const {
    return seen_;
  }

  /// As they were when somebody looked last; empty at first.
  const actor_counts& actors() const { return actors_; }
  void see_actors(actor_counts now) { actors_ = std::move(now); }

  /// Reads the history on `reader`; `told` is called there.
  void read(const history_request& asked, const executor& reader,
            std::function<void(node_history)> told) const;
  /// The minute that runs, by the machine's clock.
  int64_t minute() const;

private:
  rates::sums sums_now() const;
  void look_at_machine_now();
  void turn_minute(int64_t next);
  void begin_census();

  parts of_;
  executor background_, io_thread_;
  const int64_t started_us_;
  machine_numbers machine_;
  rates rates_;
  std::vector<const server_counters*> edges_;
  uint64_t late_ms_ = 0; // the most, since the last look
  usage totals_;         // of minutes that are over
  usage_map last_minute_;
  std::atomic<uint64_t> commands_{0}, pushes_{0}, transactions_{0};

  // Of what all io threads tell.
  mutable std::mutex mutex_;
  http_counts http_;
  std::map<std::string, uint64_t> verdicts_;
  operation_counts operations_;
  usage_counter usage_;

  period running_; // its rows are in `usage_`
  /// Of the minute in which it was started: what it had kept before.
  std::optional<period> earlier_;
  std::map<uint32_t, std::shared_ptr<const census>> seen_;
  std::shared_ptr<std::atomic<bool>> counting_; // a census is under way
  int64_t next_census_us_ = 0;
  actor_counts actors_;
};

} // namespace queen::net
