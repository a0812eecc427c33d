// Records a lease id under another id, among the stored results of requests.
// tenant_group/named_pops.hpp says what for.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/operations.hpp"

namespace queen::actors {

inline domain::effect lease_record(const domain::uuid& key,
                                   const domain::uuid& lease) {
  domain::put_outcome record;
  record.encoded_reply = domain::slice::own(
    domain::encode(domain::reply{domain::pop_reply{{}, lease, {}}}));
  record.key = key;
  return record;
}

} // namespace queen::actors
