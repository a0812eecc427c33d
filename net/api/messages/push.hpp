// Reads pushed messages, for the push and transaction routes.

#pragma once

#include "actors/domain/replies.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"

namespace queen::net {

/// The push and transaction routes read items slightly differently.
enum class push_form : uint8_t {
  plain,         // payload is required
  in_transaction // `data` is an alias, an absent payload is `{}`
};

/// Writes the message's transaction id, whether the client supplied it or the
/// broker generated it.
void write_transaction_id(json_writer& out, std::string_view name,
                          const domain::push_item& item);

/// Appends one item to `pushes`, and sets `problem` if it is invalid.
void read_push_item(json_value item, const json_path& path, push_form form,
                    const request_context& request, const limits& bounds,
                    id_source& ids, std::vector<domain::push_item>& pushes,
                    field_problem& problem);

} // namespace queen::net
