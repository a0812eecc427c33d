// One call of a handler or of `on_dead_letter`. Only its thread uses it.

#pragma once

#include "net/sdk/cpp/src/output_ids.hpp"
#include "net/sdk/cpp/src/worker_context.hpp"

#include <variant>

namespace queen::sdk {

/// Tells user code to stop. The first reason stays. Thread-safe.
class cancellation {
public:
  /// Whether this was the first request.
  bool request(abort_reason reason) {
    auto expected = abort_reason::none;
    return reason_.compare_exchange_strong(expected, reason) &&
           source_.request_stop();
  }
  abort_reason reason() const { return reason_; }
  bool is_requested() const { return reason_ != abort_reason::none; }
  std::stop_token token() const { return source_.get_token(); }

private:
  std::atomic<abort_reason> reason_{abort_reason::none};
  std::stop_source source_;
};

struct step_context {
  /// Returns the row as the earlier steps leave it.
  using row_source = std::function<row_value(const row_id&)>;

  worker_context& worker;
  const message& input;
  row_source read;
  const cancellation& cancel;
  effects staged = {};
  bool is_repeat = false; // `once` found its marker
  bool is_dead_letter_hook = false;
  std::optional<output_ids> ids = {};
  /// Push items and included operations, in order. They join `staged` when the
  /// handler has returned, because a push's headers depend on the other pushes.
  std::vector<std::variant<std::string, transaction>> unsealed = {};

  template <class Body>
  void run(Body body) {
    step current{*this};
    handler_scope scope{true};
    worker_monitor::handler_call counted{worker.monitor};
    body(current);
    seal_outputs();
  }

  void seal_outputs();

  /// What commits if the call returns. Of a repeat, only the reads are checked.
  effects take_effects() {
    return is_repeat ? effects{.reads = std::move(staged.reads)}
                     : std::move(staged);
  }
};

} // namespace queen::sdk
