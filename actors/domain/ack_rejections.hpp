// Why an ack is rejected. Only the text is sent between nodes, so the code is
// derived from it, whichever release the leader runs.

#pragma once

#include <string_view>

namespace queen::domain::ack_rejection {

inline constexpr std::string_view invalid_lease = "invalid or expired lease";
/// Followed by the quoted name of the lease's group, and advice.
inline constexpr std::string_view wrong_group =
  "invalid or expired lease: it belongs to consumerGroup ";
/// Replaces `wrong_group` for a client that may not see the group's name.
inline constexpr std::string_view hidden_group =
  "invalid or expired lease: it belongs to another consumer group";
inline constexpr std::string_view not_in_batch =
  "the message is not in the batch of this lease";
inline constexpr std::string_view already_committed =
  "the message is already committed";
/// Only in a transaction.
inline constexpr std::string_view no_effect = "the ack moves no cursor";
inline constexpr std::string_view earlier_unfinished =
  "an earlier message of this partition is unfinished; ack that one first, or "
  "complete it too with \"through\": true";
inline constexpr std::string_view behind_failure =
  "another ack of this request redelivers this message; end a batch at its "
  "first failure, and handle the rest when it is delivered again";
inline constexpr std::string_view no_cursor =
  "unresolvable: the group has no cursor on this partition";
inline constexpr std::string_view no_message =
  "unresolvable: no message with this transactionId";
inline constexpr std::string_view unknown_partition = "unknown partition";

constexpr std::string_view code_of(std::string_view text) {
  if (text.starts_with(wrong_group) || text == hidden_group)
    return "wrong_group";
  if (text == invalid_lease)
    return "invalid_lease";
  if (text == not_in_batch)
    return "not_in_batch";
  if (text == already_committed)
    return "already_committed";
  if (text == earlier_unfinished)
    return "earlier_unfinished";
  if (text == behind_failure)
    return "behind_failure";
  if (text == no_cursor || text == no_message)
    return "unresolvable";
  if (text == unknown_partition)
    return "unknown_partition";
  return "rejected_ack";
}

} // namespace queen::domain::ack_rejection
