// Marks that record finished work of a request that can arrive again. A mark is
// written in the same log entry as the work, and stored like an audit event.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// The marks under one id. The store must outlive it.
class dedup_marks {
public:
  dedup_marks(const persistence::store& store, const domain::uuid& tenant,
              const domain::uuid& id);

  /// The operation that marks `item`, for `events::to_effect`.
  domain::kv_op put(std::string_view item, uint32_t ttl_seconds) const;
  bool contains(std::string_view item, domain::time_us now) const;
  std::optional<std::string> value_of(std::string_view item) const;
  size_t count(domain::time_us now) const;

private:
  const persistence::store& store_;
  std::string id_, row_prefix_;
};

} // namespace queen::actors
