// Starts and ends a consumer group's flow policy. A policy admits no claim
// until it knows every lease: the stored ones, and those of the claims that
// were in flight when it started. Pure.

#pragma once

#include "actors/consumer_group/candidate_tracker.hpp"

#include <memory>
#include <utility>

namespace queen::actors {

class flow_startup {
public:
  /// The references must outlive this object.
  flow_startup(candidate_tracker& partitions, waiting_pops& pops)
    : partitions_(partitions), pops_(pops) {}

  /// `busy`: the pops that have claims.
  void start(std::unique_ptr<flow_control> control, std::set<ticket_id> busy) {
    control_ = std::move(control);
    counts_leases_ = true;
    busy_ = std::move(busy);
    partitions_.set_flow(control_.get());
    if (!partitions_.scan().done())
      partitions_.start_scan();
  }
  void change(const domain::flow_policy& policy, domain::time_us now) {
    if (control_->change(policy, now))
      partitions_.start_scan();
  }
  void end() {
    if (!std::exchange(control_, nullptr))
      return;
    counts_leases_ = false;
    busy_.clear();
    partitions_.set_flow(nullptr);
    // Only the policy knew which partitions it had dropped from memory.
    partitions_.start_scan();
    pops_.reconsider_all();
  }
  /// Null without a policy.
  flow_control* control() const { return control_.get(); }

  bool counts_leases() const { return counts_leases_; }
  void leases_counted() { counts_leases_ = false; }
  void on_claims_ended(ticket_id pop) { busy_.erase(pop); }
  bool is_starting() const {
    return counts_leases_ || !busy_.empty() ||
           partitions_.scan().is_warming_up();
  }
  /// Whether the policy has all facts for a report.
  bool is_settled() const { return !is_starting() && control_->knows_slots(); }

  /// Returns true if the caller must read a slice of leases or of a key, and
  /// then call `end_slice`.
  bool begin_slice() {
    if (!control_ || reads_slice_)
      return false;
    reads_slice_ = counts_leases_ || control_->needs_key_scan();
    return reads_slice_;
  }
  void end_slice() {
    reads_slice_ = false;
    partitions_.shed();
  }

private:
  candidate_tracker& partitions_;
  waiting_pops& pops_;
  std::unique_ptr<flow_control> control_;
  bool counts_leases_ = false;
  std::set<ticket_id> busy_;
  bool reads_slice_ = false;
};

} // namespace queen::actors
