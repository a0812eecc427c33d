// Bodies that are not plain JSON in UTF-8: what is packed is unpacked, and what
// is something else is named, so that the client's author knows what to change.

#pragma once

#include "config/error.hpp"
#include "net/http/base64.hpp"

#include <memory>
#include <string>
#include <string_view>

namespace queen::net {

using body_text = std::shared_ptr<const std::string>;

/// By `Content-Encoding`: gzip, zstd, identity. Errors: bad_body,
/// payload_too_large when more than `bytes_max` would come out or `may_grow`
/// refuses.
result<body_text> unpacked(std::string_view encoding, const body_text& body,
                           uint64_t bytes_max,
                           const output_guard& may_grow = nullptr);

/// By `Accept-Encoding`.
bool takes_gzip(std::string_view accepted);
/// At zlib's fastest level: JSON of lists gets ten times smaller at some 10 ms
/// a megabyte.
std::string to_gzip(std::string_view text);

/// What a text is that is no JSON ("UTF-16", "a form", …), and what to send;
/// empty when it is nothing that is known.
std::string what_it_is(std::string_view text);

} // namespace queen::net
