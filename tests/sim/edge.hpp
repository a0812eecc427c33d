// The client-facing side of a simulated node: what the gateway does with
// requests, without HTTP and threads. It uses the product's admission and
// readiness code.

#pragma once

#include "actors/node/admission/admission.hpp"
#include "actors/node/admission/attempt_stamper.hpp"
#include "actors/node/admission/readiness.hpp"
#include "actors/node/node.hpp"
#include "tests/sim/envelope.hpp"
#include "tests/sim/faulty_disk.hpp"
#include "tests/sim/surroundings.hpp"

namespace queen::sim {

/// The size limit of a reply, not counting the message that crosses it.
inline constexpr uint64_t reply_bytes_max = 256 << 10;

class edge final : public domain::reply_port,
                   private actors::admission::delegate {
public:
  static std::shared_ptr<edge> make(surroundings& host, actors::node& node,
                                    faulty_disk& disk,
                                    actors::environment& env);

  /// The node's steady clock.
  int64_t now_us() const { return env_.steady_us(); }
  /// The command as this node passes it on, `age_us` after its first bytes.
  domain::command stamped(uint32_t group, domain::command command,
                          int64_t age_us, int64_t silence_us) const;
  void submit(uint32_t group, std::shared_ptr<const domain::command> command,
              uint64_t request, const envelope& http = {});
  /// The client has disconnected, before its reply or with the reply in flight.
  void disconnect(uint32_t group,
                  std::shared_ptr<const domain::command> command,
                  uint64_t request);
  /// Ends all waiting requests, including future ones.
  void drain();
  bool draining() const { return draining_; }
  /// Whether the broker has replied to every request.
  bool settled() const { return admission_.idle(); }
  /// Whether the request was cancelled and the broker has not yet confirmed its
  /// cleanup.
  bool is_cancelling(const domain::command& command) const;
  /// Called at this interval of the node's steady clock.
  static constexpr int64_t tick_us = 100'000;
  void tick(int64_t steady_us);
  bool healthy() const {
    return !draining_ && readiness_.not_ready_reason().empty();
  }
  /// The process has died; replies are dropped.
  void cut() { host_ = nullptr; }

  void deliver(uint64_t id, domain::reply reply) override;

private:
  edge(surroundings& host, actors::node& node, faulty_disk& disk,
       actors::environment& env);

  struct client_request : actors::admission::pending_request {
    uint64_t request = 0;
    envelope http;
  };

  void
  send_to_core(uint64_t id,
               const actors::admission::pending_request& admitted) override;
  void cancel(const actors::admission::pending_request& admitted,
              uint64_t done) override;
  void reject(actors::admission::pending_request& admitted,
              const error& failure) override;
  bool has_leader(uint32_t group) const override;
  int64_t steady_us() const override { return last_tick_us_; }

  surroundings* host_;
  actors::node& node_;
  faulty_disk& disk_;
  actors::environment& env_;
  std::vector<actors::attempt_stamper> stampers_; // by group
  // The broker holds a reference for as long as it owes a reply.
  std::weak_ptr<edge> self_;
  actors::admission admission_;
  actors::readiness readiness_;
  std::map<uint64_t, uint64_t> open_; // request number to admission id
  // Cancelled requests, by the id of their cleanup confirmation.
  std::map<uint64_t, std::shared_ptr<const domain::command>> cancelling_;
  int64_t last_tick_us_ = 0;
  bool draining_ = false;
};

} // namespace queen::sim
