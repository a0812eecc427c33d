// Message headers: strings that accompany the payload, for routing and tracing.
// They are stored as the text of one JSON object, which is empty if there are
// none.

#pragma once

#include "config/json/json_writer.hpp"
#include "net/api/request_context.hpp"

namespace queen::net {

struct parsed_headers {
  std::string headers;
  std::string problem; // empty if the headers are valid
};

/// Reads the `headers` member of a message. Both null and {} mean no headers.
parsed_headers read_headers(const std::optional<json_value>& value,
                            const limits& bounds);

void write_headers(json_writer& out, std::string_view headers);

} // namespace queen::net
