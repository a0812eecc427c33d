// One pop from its arrival at a consumer group until its reply: its claims in
// flight, its grants, and whether its client still waits. Destroying it rolls
// back the grants that were not proposed.

#pragma once

#include "actors/consumer_group/claim_round.hpp"
#include "actors/consumer_group/granted_claim.hpp"

#include <span>

namespace queen::actors {

/// The budget of a pop. The caller resolves the name of its partition.
pop_limits limits_of(const serve_pop& pop, uint64_t reply_bytes_max);

class open_pop {
public:
  explicit open_pop(serve_pop request) : request_(std::move(request)) {}

  const serve_pop& request() const { return request_; }
  const domain::pop& command() const { return *request_.command; }
  /// Lets the steps that precede the pop sync without it.
  void release_hold() { request_.hold.reset(); }

  /// Adds the leading claims of `actions` that are this pop's to `route`.
  void begin_round(std::span<const group_action> actions, route_claim& route);
  /// Calls `take` with each reply whose turn has come. Returns true when the
  /// round is complete.
  template <class Take>
  bool add_reply(claim_reply& reply, Take take) {
    // The lease may be waiting for the sync that this pop holds back.
    if (awaits_commit(reply.outcome))
      release_hold();
    round_.add(reply, take);
    return round_.is_complete();
  }
  std::vector<granted_claim>& grants() { return grants_; }
  size_t grant_count() const { return grants_.size(); }
  /// Moves the granted batches into the reply.
  void take_batches(domain::pop_reply& reply);

  void cancel(const cancel_pop& cancellation) { done_ = cancellation.done; }
  bool is_cancelled() const { return done_.has_value(); }
  /// The cancellation's `done`; empty if nobody waits for it.
  domain::reply_to done() const { return done_.value_or(domain::reply_to{}); }

private:
  serve_pop request_;
  std::optional<domain::reply_to> done_;
  claim_round round_;
  std::vector<granted_claim> grants_;
};

} // namespace queen::actors
