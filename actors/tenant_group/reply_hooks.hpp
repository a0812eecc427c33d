// Runs code when a request gets its reply, on whichever thread replies.

#pragma once

#include "actors/tenant_group/tenant_group_actor.hpp"

#include <caf/send.hpp>

namespace queen::actors {

/// A reply address that calls `handler(domain::reply)` exactly once. The
/// handler must not block.
template <class Handler>
domain::reply_to on_reply(Handler handler) {
  struct port final : domain::reply_port {
    explicit port(Handler callback) : handle(std::move(callback)) {}
    void deliver(uint64_t, domain::reply reply) override {
      handle(std::move(reply));
    }
    Handler handle;
  };
  return {std::make_shared<port>(std::move(handler)), 0};
}

/// Holds the pins until `client` gets its reply.
inline domain::reply_to holding(row_pins pins, domain::reply_to client) {
  return on_reply([pins = std::move(pins),
                   client = std::move(client)](domain::reply reply) mutable {
    pins.clear();
    client(std::move(reply));
  });
}

/// Sends `message` to the tenant group just before `client` gets its reply, so
/// the tenant group handles it before that client's next request.
template <class Message>
domain::reply_to notify_before_reply(tenant_group_actor tenant_group,
                                     Message message, domain::reply_to client) {
  return on_reply([tenant_group = std::move(tenant_group),
                   message = std::move(message),
                   client = std::move(client)](domain::reply reply) {
    caf::anon_send(tenant_group, message);
    client(std::move(reply));
  });
}

} // namespace queen::actors
