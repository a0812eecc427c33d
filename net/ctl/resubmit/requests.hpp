// Builds the requests that repeat items of the history. Payloads stay text, so
// no number is rounded. Pure.

#pragma once

#include "net/ctl/resubmit/planner.hpp"

namespace queen::ctl::resubmit {

/// An operation of a transaction. `suffix` is appended to the transaction id.
std::string push_operation(const change& message, std::string_view suffix = {});
/// `delay_ms` is the time until the timer's `deliverAt`. Only a `cron` timer
/// can do without it.
std::string schedule_operation(const change& timer,
                               std::optional<int64_t> delay_ms,
                               std::string_view suffix);
/// Gives a pending one-time timer the contents of `timer`.
std::string redeclare_body(const change& timer);
/// Reads a partition from `offset` on.
std::string scan_body(const change& message, int64_t offset);
/// Reads one record at the original offset of each message.
std::string fetch_body(const std::vector<const change*>& messages);
std::string configure_body(const change& event);
std::string enable_encryption_body(const change& event);
/// `where` is a JSON string.
std::string filter_body(const change& group, client::json_view where);
/// The target of a pop that creates the consumer group. Unlike a seek, it does
/// not move a group that the restore has brought back.
std::string subscribe_target(const change& group);

} // namespace queen::ctl::resubmit
