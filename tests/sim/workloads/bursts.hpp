// The base of workloads that send random requests at nearly the same moment, so
// that each is planned while the others are in flight. Their responses are hard
// to predict; the checks of effects and of liveness judge these runs.

#pragma once

#include "actors/domain/operations.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

class burst_workload : public workload {
public:
  using workload::workload;

  void start() override;
  complaints check() override { return {}; }

protected:
  /// Prepares a burst, and returns how long to wait for it.
  virtual int64_t begin_round() = 0;
  virtual domain::command next_request() = 0;
  virtual void on_reply(const domain::command&, const domain::reply&) {}
  /// The request has its reply, or its client has given up.
  virtual void on_end(const domain::command&) {}

  /// Passes the reply, if one arrives, to `on_reply`.
  client send(domain::command command, int64_t delay_us = 0);
  /// The delay that aims a burst at a step of the janitor, about a second away.
  int64_t until_janitor_step() const;

  uint32_t between(uint32_t least, uint32_t most) {
    return least + static_cast<uint32_t>(below(most - least + 1));
  }
  std::string any_name(const char* prefix, uint64_t count) {
    return prefix + std::to_string(below(count));
  }

  using option_values = std::vector<std::pair<const char*, uint32_t>>;
  domain::configure_queue configuration(const std::string& queue,
                                        const option_values& values) const;
  domain::transaction push_to(const std::string& queue,
                              const std::string& partition);
  domain::pop pop_from(const std::string& queue, const std::string& group);
  /// Acknowledges the last message of each partition.
  domain::transaction ack_of(const domain::pop_reply& batch,
                             domain::ack_status status);
  domain::move_group rewind(const std::string& queue,
                            const std::string& group) const;

private:
  client run_rounds();

  bool follows_log_ = false;
  domain::time_us janitor_entry_at_ = 0; // when its last entry was applied
};

} // namespace queen::sim
