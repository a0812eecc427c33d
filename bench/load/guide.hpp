// The workload of docs/guides/worker.md, shared by its Queen and Redis
// scenarios. A step acks one payment, sets its `once` marker, updates its
// customer's balance, pushes a receipt and schedules a reminder.

#pragma once

#include "bench/load/scenario.hpp"

namespace queen::bench::guide {

inline constexpr uint64_t cents = 100; // of every payment
inline constexpr int marker_ttl_s = 30 * 86400, reminder_delay_s = 86400;

/// The number of payments to push before a run: at least one per customer.
uint64_t backlog(const settings& config);

/// Payments rotate over `settings::partitions` customers.
std::string customer_of(const settings& config, uint64_t payment_number);

/// A JSON object of `settings::payload_bytes`, unless its ids need more.
std::string payment_json(const settings& config, uint64_t payment_number);

struct payment {
  std::string_view id, customer;
};
/// Reads the first payment after `position`, and moves `position` past it.
payment read_payment(std::string_view text, size_t& position);

} // namespace queen::bench::guide
