#include "actors/protocol/dedup_marks.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"

namespace queen::actors {

dedup_marks::dedup_marks(const persistence::store& store,
                         const domain::uuid& tenant, const domain::uuid& id)
  : store_(store), id_(to_string(id)),
    row_prefix_(domain::key::kv(events::storage_tenant(tenant),
                                events::dedup_namespace, id_)
                  .str()) {}

domain::kv_op dedup_marks::put(std::string_view item,
                               uint32_t ttl_seconds) const {
  domain::kv_op mark;
  mark.kind = domain::kv_op_kind::put;
  mark.ns = events::dedup_namespace;
  mark.key = id_ + std::string{item};
  mark.value = domain::slice::own("true");
  mark.ttl_seconds = ttl_seconds;
  return mark;
}

bool dedup_marks::contains(std::string_view item, domain::time_us now) const {
  const auto row =
    domain::read_row<domain::kv_row>(store_, row_prefix_ + std::string{item});
  return row && row->expires_at > now;
}

std::optional<std::string> dedup_marks::value_of(std::string_view item) const {
  const auto row =
    domain::read_row<domain::kv_row>(store_, row_prefix_ + std::string{item});
  return row ? std::optional<std::string>{row->value} : std::nullopt;
}

size_t dedup_marks::count(domain::time_us now) const {
  size_t live = 0;
  for (const auto rows = domain::scan_prefix(store_, row_prefix_);
       rows->valid(); rows->next())
    live += domain::stored_row<domain::kv_row>(rows->value()).expires_at > now
              ? 1
              : 0;
  return live;
}

} // namespace queen::actors
