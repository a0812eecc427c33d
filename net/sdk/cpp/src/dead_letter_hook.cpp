#include "net/sdk/cpp/src/dead_letter_hook.hpp"

#include "net/sdk/cpp/src/error_text.hpp"
#include "net/sdk/cpp/src/overdue_call.hpp"

#include <future>

namespace queen::sdk {

namespace {

/// Shared with the hook's thread, which may outlive `run`.
struct hook_call {
  cancellation cancel;
  std::mutex read_mutex; // held during a read
  std::promise<effects> result;
  std::optional<overdue_call> overdue; // ends with the hook's thread
};

} // namespace

ack_options dead_letter_hook::failure_ack(const message& input,
                                          const std::string& cause) const {
  return link_.worker.failures(input).held(input,
                                           "on_dead_letter failed: " + cause);
}

abort_reason dead_letter_hook::due_abort(steady::time_point deadline) const {
  return link_.lease_lost            ? abort_reason::lease_lost
         : link_.worker.aborting     ? abort_reason::shutdown
         : steady::now() >= deadline ? abort_reason::timeout
                                     : abort_reason::none;
}

compensation dead_letter_hook::run(const message& input,
                                   const std::string& reason,
                                   const step_context::row_source& read) {
  auto& worker = link_.worker;
  auto call = std::make_shared<hook_call>();
  auto result = call->result.get_future();
  auto guarded_read = [call, read](const row_id& row) {
    std::lock_guard lock{call->read_mutex};
    if (call->cancel.is_requested())
      throw error{0, "aborted", "this step can no longer commit"};
    return read(row);
  };
  threads_.emplace_back([&worker, &input, reason, call, guarded_read] {
    try {
      step_context context{worker, input, guarded_read, call->cancel};
      context.is_dead_letter_hook = true;
      context.run([&](step& current) {
        worker.options.on_dead_letter(input, reason, current);
      });
      call->result.set_value(context.take_effects());
    } catch (...) {
      call->result.set_exception(std::current_exception());
    }
  });
  auto deadline = steady::now() + worker.options.timeout;
  while (result.wait_for(milliseconds{20}) != std::future_status::ready) {
    auto cause = due_abort(deadline);
    if (cause == abort_reason::none)
      continue;
    call->cancel.request(cause);
    has_abandoned_call_ = true;
    std::lock_guard no_read_in_progress{call->read_mutex};
    if (cause != abort_reason::timeout)
      return {{ack_status::retry, "handed back unfinished"}};
    call->overdue.emplace(worker, input);
    return {failure_ack(input, "it timed out")};
  }
  try {
    return {{ack_status::dlq, reason}, result.get()};
  } catch (const non_retryable&) {
    return {{ack_status::dlq, reason}};
  } catch (...) {
    return {failure_ack(input, describe_exception())};
  }
}

} // namespace queen::sdk
