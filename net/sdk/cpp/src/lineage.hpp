// What a message shares with its repeats. All SDKs follow
// docs/design/identity.md. Pure functions.

#pragma once

#include "net/sdk/cpp/include/queen/types.hpp"

#include <initializer_list>
#include <string_view>
#include <vector>

namespace queen::sdk {

constexpr std::string_view lineage_header = "x-queen-identity";
/// Each x is a hexadecimal digit: first the nonce, then the identity's hash.
constexpr std::string_view output_id_layout =
  "xxxxxxxx-xxxx-8xxx-b5ex-xxxxxxxxxxxx";
constexpr size_t identity_start = 10;
constexpr size_t lineage_path_max = 9;
constexpr size_t lineage_trail_max = 16;

struct lineage {
  /// Is shared with the message that a repeat emits at the same position.
  std::string origin = {};
  /// Like `origin`, but independent of positions.
  std::string family = {};
  /// The output sets that led to the message: scopes, with a set's digest
  /// between each two.
  std::vector<std::string> path = {""};
  /// The queues and delays that its ancestors have passed.
  std::vector<std::string> trail = {};
  /// The partition, if it is a child run's id, which a repeat does not share.
  std::string child_id = {};
};

/// Starts the family field of a message whose partition is a child run's id.
std::string child_mark(std::string_view partition);

lineage lineage_of(const message& input);

/// Returns "" if the transaction id carries no identity.
std::string_view identity_in(std::string_view id);
/// The broker appends the due time to the id of each run of a recurring timer.
bool is_recurrence(std::string_view id);

std::string identity_hex(std::initializer_list<std::string_view> parts);
std::string identity_digest(std::initializer_list<std::string_view> parts);
std::string short_digest(std::string_view text);
/// Is the same for equal messages, in every SDK. `payload` must be valid JSON.
/// `name` is a transaction id that the application chose.
std::string content_digest(std::string_view payload, header_map headers,
                           std::string_view name);

} // namespace queen::sdk
