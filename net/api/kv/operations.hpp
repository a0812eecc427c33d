// Parses KV operations and writes their results, for the KV routes and the
// transaction route.

#pragma once

#include "actors/domain/replies.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"

namespace queen::net {

/// Why an operation is invalid: a reason code and a message.
struct kv_error {
  std::string reason;
  std::string detail;
  bool too_large = false; // 413 instead of 400
};

http_response render_kv_error(const kv_error& failure);

struct kv_rules {
  size_t ops_max = 256;
  size_t keys_max = 1024;
  // Rejects getPrefix, and turns an oversized value into a rollback instead of
  // an error.
  bool in_transaction = false;
  bool required = false; // the default for operations that omit it
  /// `expect`, `check` and increments are required unless they say otherwise.
  bool requires_conditions = false;
  bool requires_exact_delta = false;
};

/// Reads the operations in the array `name`. All elements must be objects.
std::optional<kv_error> read_kv_ops(const json_values& elements,
                                    std::string_view name,
                                    const kv_rules& rules, const limits& bounds,
                                    std::vector<domain::kv_op>& out);

// The single-key routes check their path parameters by the same rules.
std::optional<kv_error> check_kv_namespace(std::string_view ns,
                                           std::string_view path);
std::optional<kv_error> check_kv_key(std::string_view key,
                                     std::string_view path);
/// Reads the value, expiry and `expect` of a put.
std::optional<kv_error> read_kv_put(json_value object, std::string path,
                                    const limits& bounds, domain::kv_op& out);

/// Writes the members of one result into an open object.
void write_kv_result(json_writer& out, const domain::kv_result& result);

} // namespace queen::net
