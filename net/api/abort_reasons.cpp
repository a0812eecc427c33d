#include "net/api/abort_reasons.hpp"

#include "config/json/json_writer.hpp"

namespace queen::net {

std::string_view to_string(domain::kv_reason reason) {
  using domain::kv_reason;
  switch (reason) {
  case kv_reason::none:
    return "";
  case kv_reason::exists:
    return "exists";
  case kv_reason::absent:
    return "absent";
  case kv_reason::version:
    return "version";
  case kv_reason::limit:
    return "limit";
  case kv_reason::type:
    return "type";
  }
  return "";
}

unsigned status_of(domain::abort_reason reason) {
  using domain::abort_reason;
  switch (reason) {
  case abort_reason::none:
    return 200;
  case abort_reason::rejected_ack:
  case abort_reason::duplicate:
  case abort_reason::kv_precondition:
    return 200;
  case abort_reason::timer_horizon_exceeded:
    return 403;
  case abort_reason::payload_too_large:
  case abort_reason::too_large:
    return 413;
  case abort_reason::name_too_long:
  case abort_reason::timer_conflict:
    return 400;
  case abort_reason::internal:
    return 500;
  case abort_reason::queue_full:
    return 429;
  }
  return 500;
}

std::string_view abort_message(const domain::transaction_reply& reply) {
  return reply.error.empty() ? to_string(reply.reason)
                             : std::string_view{reply.error};
}

http_response operation_error(unsigned status, std::string_view code,
                              std::string_view reason,
                              std::string_view detail) {
  json_writer out;
  out.begin_object()
    .text("error", code)
    .text("reason", reason)
    .text("detail", detail)
    .text("code", code)
    .end_object();
  return {status, out.take(), {}};
}

http_response render_operation_abort(const domain::transaction_reply& reply) {
  if (reply.reason == domain::abort_reason::queue_full)
    return render_operation_error({errc::queue_full, reply.error});
  return operation_error(status_of(reply.reason), to_string(reply.reason),
                         to_string(reply.reason), abort_message(reply));
}

http_response render_operation_error(const error& failure) {
  auto response = operation_error(
    status_of(failure.code), to_string(failure.code), to_string(failure.code),
    failure.detail.empty() ? meaning(failure.code)
                           : std::string_view{failure.detail});
  add_retry_after(response, failure.code);
  return response;
}

std::string_view full_queue_of(const domain::transaction& command,
                               const domain::transaction_reply& reply) {
  const size_t push = reply.failed_index.value_or(0) - command.acks.size();
  return push < command.pushes.size() ? command.pushes[push].queue
                                      : std::string_view{};
}

http_response render_abort(const domain::transaction_reply& reply) {
  json_writer out;
  out.begin_object()
    .text("error", abort_message(reply))
    .text("code", to_string(reply.reason))
    .end_object();
  return {status_of(reply.reason), out.take(), {}};
}

} // namespace queen::net
