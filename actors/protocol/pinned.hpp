// The result of a lookup in the registry: an actor that stays loaded for as
// long as this value, or the message that it was used for, exists. A message
// without a `receiver_pin` cannot be sent through it.

#pragma once

#include "actors/protocol/actor_pin.hpp"
#include "actors/runtime/direct_dispatch.hpp"

namespace queen::actors {

template <class Handle>
class pinned {
public:
  pinned() = default;
  /// The pin is empty only for an actor that is never unloaded.
  pinned(Handle actor, actor_pin pin)
    : actor_(std::move(actor)), pin_(std::move(pin)) {}
  /// Narrows the interface, as handles do.
  template <class Wider>
  pinned(pinned<Wider>&& other)
    : actor_(std::move(other.actor_)), pin_(std::move(other.pin_)) {}

  explicit operator bool() const { return static_cast<bool>(actor_); }

  /// Moves the pin into the message, and returns where to send that.
  template <class Message>
  [[nodiscard]] Handle address(Message& message) && {
    message.receiver_pin = std::move(pin_);
    return std::move(actor_);
  }
  template <class Self, class Message>
  void send(Self* self, Message message) && {
    const auto receiver = std::move(*this).address(message);
    self->send(receiver, std::move(message));
  }
  template <class Self, class Message>
  void send_or_call(const dispatch_table_ptr& table, Self* self,
                    Message message) && {
    const auto receiver = std::move(*this).address(message);
    actors::send_or_call(table, self, receiver, std::move(message));
  }

private:
  template <class>
  friend class pinned;

  Handle actor_;
  actor_pin pin_;
};

} // namespace queen::actors
