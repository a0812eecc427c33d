// Records a lease id under another id, among the stored results of requests.
// tenant_group/named_pops.hpp says what for.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/operations.hpp"

namespace queen::actors {

/// An entry can have one such record.
inline void record_lease(domain::log_entry& entry, const domain::uuid& key,
                         const domain::uuid& lease) {
  domain::put_outcome record;
  record.encoded_reply = domain::slice::own(
    domain::encode(domain::reply{domain::pop_reply{{}, lease, {}}}));
  entry.request_id = key;
  entry.effects.emplace_back(std::move(record));
}

} // namespace queen::actors
