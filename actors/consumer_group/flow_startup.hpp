// A flow policy takes effect once it knows every lease: the stored ones, and
// those of the claims that were in flight when it started. Pure.

#pragma once

#include "actors/consumer_group/waiting_pops.hpp"

namespace queen::actors {

class flow_startup {
public:
  enum class stage : uint8_t { counting_leases, awaiting_claims, done };

  flow_startup() = default;
  explicit flow_startup(std::set<ticket_id> busy)
    : stage_(stage::counting_leases), busy_(std::move(busy)) {}

  stage current() const { return stage_; }
  void on_leases_counted() {
    stage_ = busy_.empty() ? stage::done : stage::awaiting_claims;
  }
  void on_claims_ended(ticket_id pop) {
    busy_.erase(pop);
    if (stage_ == stage::awaiting_claims && busy_.empty())
      stage_ = stage::done;
  }

private:
  stage stage_ = stage::done;
  std::set<ticket_id> busy_;
};

} // namespace queen::actors
