// The size of a queue as its limit counts it.

#pragma once

#include "actors/domain/stored_rows.hpp"

namespace queen::actors::queries {

/// None without a limit, and until older messages have been counted.
inline std::optional<uint64_t> stored_bytes(const persistence::store& store,
                                            const domain::queue_record& queue) {
  if (queue.options.max_stored_bytes == 0)
    return std::nullopt;
  const auto accounts = domain::read_row<domain::queue_accounts>(
    store, domain::key::accounts(queue.id));
  if (!accounts || !accounts->knows_bytes())
    return std::nullopt;
  return accounts->stored_bytes;
}

} // namespace queen::actors::queries
