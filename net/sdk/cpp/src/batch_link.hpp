// The requests of one leased batch, over its slot's connection. One thread at a
// time may use it.

#pragma once

#include "net/sdk/cpp/src/worker_context.hpp"

namespace queen::sdk {

struct batch_link {
  worker_context& worker;
  channel& connection;
  size_t slot;
  const std::atomic<bool>& lease_lost;
  /// Called when a commit begins to wait for room in a full queue.
  std::function<void()> on_wait_for_room = {};

  /// After the worker's grace period, a request gets one last, short attempt.
  http::response send(http::request request,
                      const retry_condition& should_retry) const {
    request.stop = &worker.aborting;
    request.grace = std::chrono::seconds{1};
    return worker.send(connection, std::move(request), should_retry);
  }

  /// Resends for as long as the lease lasts.
  http::response send(http::request request) const {
    return send(std::move(request), [this](auto&) { return !lease_lost; });
  }

  /// One attempt, for a request whose failure only causes a delay.
  void try_send(http::request request) const {
    send(std::move(request), [](auto&) { return false; });
  }

  /// Resends a merged request for as long as all of its calls would.
  template <class Call>
  http::response send_merged(http::request request,
                             const std::vector<Call*>& calls) const {
    auto began = steady::now();
    auto response = send(std::move(request), [&](const http::response& failed) {
      return std::ranges::all_of(
        calls, [&](Call* call) { return call->should_retry(failed); });
    });
    worker.pacer.record_round_trip(steady::now() - began);
    for (auto* call : calls)
      worker.pacer.enter(call->slot, slot_pacer::phase::running);
    return response;
  }
};

} // namespace queen::sdk
