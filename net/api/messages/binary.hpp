// Binary bodies for push, transaction and pop, without JSON around the
// payloads. Integers are little-endian. docs/api/binary.md specifies the
// formats.

#pragma once

#include "actors/domain/replies.hpp"
#include "net/api/request_context.hpp"

namespace queen::net {

inline constexpr std::string_view binary_push = "QPB1";
inline constexpr std::string_view binary_transaction = "QTB1";

bool is_binary(const request_context& request, std::string_view magic);

struct binary_body {
  std::vector<domain::push_item> pushes;
  std::string head;    // the JSON part of a transaction
  bool counts = false; // respond with totals, not per-item results
};
/// Errors: bad_body; bad_request for an invalid name or header;
/// payload_too_large.
result<binary_body> read_binary_push(const request_context& request,
                                     const limits& bounds, id_source& ids);
result<binary_body> read_binary_transaction(const request_context& request,
                                            const limits& bounds,
                                            id_source& ids);

/// Encodes a batch as frames; `metadata` holds the response's other fields.
/// Returns nothing if a message has attributes that frames cannot carry.
std::optional<std::string> encode_pop_frames(const domain::pop_reply& reply,
                                             std::string_view metadata);

} // namespace queen::net
