// Decides when `queenctl work` may call its endpoint, and whether a failure
// belongs to the message or to an outage. Pure: time is an input.

#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace queen::ctl {

/// What an attempt reveals about the endpoint.
enum class attempt_result : uint8_t {
  served,      // a 2xx
  rejected,    // another response of the endpoint itself, or a timeout
  throttled,   // 429 or 503, which is never the message's fault
  interrupted, // 502, 504 or a broken connection: an outage or the message
  unreachable, // the request was not sent
  aborted      // the worker gave the request up
};

class endpoint_health {
public:
  using time_point = std::chrono::steady_clock::time_point;
  using milliseconds = std::chrono::milliseconds;

  struct admission {
    enum class kind : uint8_t { normal, probe, denied } type = kind::denied;
    /// Orders the start of the attempt among the results of others.
    uint64_t sequence = 0;
    /// For `denied`: how long the message stays with the broker.
    milliseconds delay{0};
  };

  struct verdict {
    /// For `interrupted`: the endpoint serves other messages but not this one.
    bool spends_retry = false;
    /// For `interrupted`, if no retry is spent: the message's backoff.
    milliseconds delay{0};
    bool begins_outage = false;
    /// The message keeps being interrupted, and nothing shows whether it or an
    /// outage is the cause. Set at intervals, for a warning.
    bool is_stalled = false;
  };

  /// When a slot may pop next; nothing if it must wait for another slot's
  /// result. During an outage only slot 0 pops, so that messages stay with the
  /// broker, where other copies can take them.
  std::optional<time_point> next_turn(int slot) const;
  admission admit(const std::string& message_id, time_point now);
  verdict report(const admission& attempt, const std::string& message_id,
                 attempt_result result, time_point now);
  /// Admits no attempt before `end`.
  void pause_until(time_point end);

private:
  /// A message whose latest attempts were interrupted or throttled.
  struct failure_record {
    uint64_t sequence = 0; // of the latest failure
    uint64_t outages_ended = 0;
    /// Grows when the endpoint serves another message between two failures.
    unsigned evidence = 0;
    unsigned interruptions = 0; // that spent no retry
    milliseconds backoff{0};
    uint64_t passed_over_in_round = 0;
  };

  failure_record& record_failure(const std::string& message_id);

  uint64_t sequence_ = 0;
  uint64_t last_served_sequence_ = 0; // of the start of that attempt
  std::map<std::string, failure_record> failures_;
  /// The only message that has failed since the endpoint last responded.
  std::string lone_failure_;
  time_point paused_until_;

  bool in_outage_ = false;
  uint64_t outages_ended_ = 0;
  bool probing_ = false;
  uint64_t probe_round_ = 0;
  milliseconds probe_interval_{0};
  time_point next_probe_;
};

} // namespace queen::ctl
