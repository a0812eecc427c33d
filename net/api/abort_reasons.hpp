// Responses for aborted transactions, on every route except the transaction
// route itself.

#pragma once

#include "actors/domain/replies.hpp"
#include "net/api/request_context.hpp"
#include "net/metrics/operation_names.hpp"

namespace queen::net {

std::string_view to_string(domain::kv_reason reason);

/// The reply's error message, or the name of its reason if it has none.
std::string_view abort_message(const domain::transaction_reply& reply);

/// `{"error","code"}` with the status of the reason.
http_response render_abort(const domain::transaction_reply& reply);
unsigned status_of(domain::abort_reason reason);

/// The error body of the KV, lock and timer routes: `error` and `code` hold the
/// code, `reason` a more specific one, and `detail` the message.
http_response operation_error(unsigned status, std::string_view code,
                              std::string_view reason, std::string_view detail);
http_response render_operation_abort(const domain::transaction_reply& reply);
http_response render_operation_error(const error& failure);

/// The queue that rejected the transaction with `queue_full`.
std::string_view full_queue_of(const domain::transaction& command,
                               const domain::transaction_reply& reply);

} // namespace queen::net
