#include "net/ctl/work/endpoint_health.hpp"

#include <algorithm>

namespace queen::ctl {

namespace {

constexpr std::chrono::milliseconds outage_backoff_min{1000};
constexpr std::chrono::milliseconds outage_backoff_max{30000};
constexpr size_t failure_records_max = 10000;
constexpr unsigned evidence_needed = 3;
constexpr unsigned interruptions_before_warning = 3;
constexpr unsigned interruptions_between_warnings = 10;

std::chrono::milliseconds next_backoff(std::chrono::milliseconds previous) {
  return std::clamp(2 * previous, outage_backoff_min, outage_backoff_max);
}

} // namespace

std::optional<endpoint_health::time_point>
endpoint_health::next_turn(int slot) const {
  if (!in_outage_)
    return paused_until_;
  if (slot != 0 || probing_)
    return std::nullopt;
  return std::max(paused_until_, next_probe_);
}

endpoint_health::admission endpoint_health::admit(const std::string& message_id,
                                                  time_point now) {
  using kind = admission::kind;
  if (now < paused_until_)
    return {kind::denied};
  if (!in_outage_)
    return {kind::normal, ++sequence_};
  if (probing_ || now < next_probe_)
    return {kind::denied};
  // A message that has failed may be the cause, so others probe first.
  if (auto known = failures_.find(message_id);
      known != failures_.end() &&
      known->second.passed_over_in_round != probe_round_) {
    known->second.passed_over_in_round = probe_round_;
    return {kind::denied, 0, outage_backoff_min};
  }
  probing_ = true;
  return {kind::probe, ++sequence_};
}

endpoint_health::failure_record&
endpoint_health::record_failure(const std::string& message_id) {
  // Ids sort by creation time. A forgotten message spends no retry at first.
  if (failures_.size() >= failure_records_max &&
      !failures_.contains(message_id))
    failures_.erase(failures_.begin());
  auto [entry, is_first] = failures_.try_emplace(message_id);
  auto& record = entry->second;
  // Failing in two successive outages is weak evidence against a message.
  if (!is_first && last_served_sequence_ > record.sequence)
    record.evidence +=
      record.outages_ended == outages_ended_ ? evidence_needed : 1;
  record.sequence = ++sequence_;
  record.outages_ended = outages_ended_;
  record.backoff = next_backoff(record.backoff);
  return record;
}

endpoint_health::verdict endpoint_health::report(const admission& attempt,
                                                 const std::string& message_id,
                                                 attempt_result result,
                                                 time_point now) {
  const bool is_probe = attempt.type == admission::kind::probe;
  probing_ = probing_ && !is_probe;
  verdict outcome;
  bool suggests_outage = true;
  switch (result) {
  case attempt_result::aborted:
    return outcome;
  case attempt_result::served:
    last_served_sequence_ = std::max(last_served_sequence_, attempt.sequence);
    [[fallthrough]];
  case attempt_result::rejected:
    failures_.erase(message_id);
    // A slow request from before an outage says nothing about new ones.
    in_outage_ = in_outage_ && !is_probe;
    outages_ended_ += is_probe ? 1 : 0;
    lone_failure_.clear();
    return outcome;
  case attempt_result::unreachable:
    break;
  case attempt_result::throttled:
  case attempt_result::interrupted: {
    auto& record = record_failure(message_id);
    outcome.delay = record.backoff;
    if (!in_outage_ && record.evidence >= evidence_needed &&
        result == attempt_result::interrupted) {
      outcome.spends_retry = true;
      return outcome;
    }
    if (result == attempt_result::interrupted)
      outcome.is_stalled =
        ++record.interruptions % interruptions_between_warnings ==
        interruptions_before_warning;
    suggests_outage = !lone_failure_.empty() && lone_failure_ != message_id;
    lone_failure_ = message_id;
    break;
  }
  }
  outcome.begins_outage = suggests_outage && !in_outage_;
  if (outcome.begins_outage || is_probe) {
    in_outage_ = true;
    ++probe_round_;
    probe_interval_ =
      next_backoff(is_probe ? probe_interval_ : milliseconds{0});
    next_probe_ = now + probe_interval_;
  }
  return outcome;
}

void endpoint_health::pause_until(time_point end) {
  paused_until_ = std::max(paused_until_, end);
}

} // namespace queen::ctl
