// A queue's options in responses.

#pragma once

#include "actors/domain/replies.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/request_context.hpp"

namespace queen::net {

/// Writes every option, as an object.
void write_options(json_writer& out, const domain::queue_options& options);

} // namespace queen::net
