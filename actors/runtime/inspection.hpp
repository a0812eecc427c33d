// Actor inspection for operators. Every actor accepts `inspect_request` in
// addition to its typed interface and replies with a few plain values.
// Inspection changes no state, and its output is bounded.

#pragma once

#include "actors/runtime/inspection_fields.hpp"
#include "actors/runtime/local_message.hpp"

#include <caf/actor_system.hpp>
#include <caf/error.hpp>
#include <caf/message_view.hpp>
#include <caf/scheduled_actor.hpp>
#include <caf/sec.hpp>

#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

namespace queen::actors {

struct actor_status {
  bool active = false;           // has work in flight
  domain::time_us active_at = 0; // last activity; 0: unknown
  size_t mailbox = 0;
  inspection_fields state = {}; // only for a detailed request
};

/// The options and reply channel of one inspection. The callback runs exactly
/// once, on any thread, and gets nothing if the actor exited first.
class inspect_port {
public:
  using listener = std::function<void(std::optional<actor_status>)>;

  inspect_port(bool detailed, bool may_unload, listener on_status)
    : detailed_(detailed), may_unload_(may_unload),
      on_status_(std::move(on_status)) {}
  ~inspect_port() {
    if (on_status_)
      on_status_(std::nullopt);
  }
  inspect_port(const inspect_port&) = delete;
  inspect_port& operator=(const inspect_port&) = delete;

  /// Whether to include the actor's state.
  bool detailed() const { return detailed_; }
  /// Whether the actor should offer to be unloaded if it is idle.
  bool may_unload() const { return may_unload_; }
  void reply(actor_status status) {
    if (auto on_status = std::exchange(on_status_, nullptr))
      on_status(std::move(status));
  }

private:
  const bool detailed_, may_unload_;
  listener on_status_;
};

struct inspect_request {
  std::shared_ptr<inspect_port> port;
  std::shared_ptr<const void> binding = nullptr; // see live_actor
};

/// Converts an exception to an exit reason, which is all that a supervisor
/// receives.
inline caf::error exit_reason_of(const std::exception_ptr& exception) {
  try {
    std::rethrow_exception(exception);
  } catch (const std::exception& failure) {
    return caf::make_error(caf::sec::runtime_error,
                           std::string{failure.what()});
  } catch (...) {
    return caf::sec::runtime_error;
  }
}

/// Formats an exit reason for operators.
inline std::string describe_exit_reason(const caf::error& reason,
                                        const caf::actor_system& system) {
  auto& context = reason.context();
  return context.size() == 1 && context.match_element<std::string>(0)
           ? context.get_as<std::string>(0)
           : system.render(reason);
}

/// Makes `self` handle `inspect_request` with `impl->show(bool detailed)` and,
/// if it exists, `impl->rest()` to offer passivation. `impl` must live as long
/// as the actor's behavior. This is the default handler, so it costs other
/// messages nothing. Also turns exceptions into exit reasons.
template <class Self, class Impl>
void enable_inspection(Self* self, Impl* impl) {
  self->set_default_handler(
    [self, impl](caf::scheduled_actor* receiver,
                 caf::message_view& message) -> caf::result<caf::message> {
      if (!message.content().template match_elements<inspect_request>())
        return caf::print_and_drop(receiver, message);
      const auto& request =
        message.content().template get_as<inspect_request>(0);
      // An actor that was rebound meanwhile counts as exited.
      if constexpr (requires { impl->is_bound_to(nullptr); })
        if (!impl->is_bound_to(request.binding.get()))
          return caf::message{};
      const auto& port = request.port;
      auto out = impl->inspect(port->detailed());
      out.mailbox = self->mailbox().size();
      if constexpr (requires { impl->rest(); })
        if (port->may_unload() && !out.active)
          impl->rest();
      port->reply(std::move(out));
      return caf::message{};
    });
  self->set_exception_handler(
    [](std::exception_ptr& exception) { return exit_reason_of(exception); });
}

/// For actors that keep no state between messages.
struct stateless_inspector {
  actor_status inspect(bool) const { return {}; }
};
inline constexpr stateless_inspector stateless;

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::inspect_request)
