// The Idempotency-Key header: a repeated request gets the response of its first
// execution.

#pragma once

#include "net/api/request_context.hpp"
#include "persistence/format_level.hpp"

namespace queen::net {

/// Whether it has 1 to 255 printable characters.
bool is_valid_key(std::string_view key);

/// Attaches the client's key, if the request has one
/// and the command supports it. Errors: bad_request.
result<void> add_idempotency_key(const request_context& request,
                                 domain::command& command);

/// Attaches a step's key. `body` is the step's JSON text. Returns false if the
/// key is invalid.
bool set_step_key(domain::transaction& step, const std::string& key,
                  std::string_view body);

/// The id of a bulk replay. Equal requests with one key get the same id.
domain::uuid replay_id_of(const request_context& request, id_source& ids);

/// The number and call of the Queen-Attempt header, with the time at which the
/// request was read. Errors: bad_request.
result<domain::attempt_stamp> read_attempt(const request_context& request);

/// The id that all attempts of an administrative write share. Nil unless the
/// attempt has a number, and a call or a key.
domain::uuid call_id_of(const request_context& request, std::string_view method,
                        std::string_view route_path,
                        const domain::attempt_stamp& attempt);

/// For a replayed reply, returns the command with the ids of its first
/// execution. Returns null if this is the first execution.
command_ptr original_command(const domain::command& command,
                             const domain::reply& reply);

} // namespace queen::net
