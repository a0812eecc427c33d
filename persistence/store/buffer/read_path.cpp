#include "persistence/store/buffer/read_path.hpp"

#include "config/ensure.hpp"

namespace queen::persistence {

namespace {

size_t filter_share(size_t cached_bytes, std::string_view tables) {
  return tables.empty() ? 0 : cached_bytes / 3;
}

} // namespace

read_path::read_path(size_t bytes, std::string cached_tables,
                     std::string_view filtered_tables)
  : filter_(filter_share(bytes, filtered_tables), std::string{filtered_tables}),
    cache_(bytes - filter_share(bytes, filtered_tables),
           std::move(cached_tables)) {}

cache_result read_path::find(const hashed_key& key, row_buffer& out) const {
  if (filter_.excludes(key))
    return cache_result::absent;
  if (const auto found = cache_.find(key)) {
    out.append(*found);
    return cache_result::found;
  }
  return cache_.is_absent(key) ? cache_result::absent : cache_result::unknown;
}

void read_path::finish_read(ticket read, const hashed_key& key,
                            const row_buffer* row) {
  if (!row)
    filter_.count_miss(key);
  if (is_current(read))
    row ? cache_.put(key, *row) : cache_.mark_absent(key);
}

bool read_path::admit(const buffered_row& row) {
  if (row.erased)
    return !cache_.is_absent(row.key);
  floors_.on_put(row.key.bytes);
  filter_.add(row.key);
  return true;
}

void read_path::end_bypass() {
  ENSURE(bypassing_);
  bypassing_ = false;
  ++write_generation_;
}

void read_path::invalidate(const row_change& change) {
  ENSURE(bypassing_);
  if (change.type == row_change::kind::erase_range)
    cache_.erase_range(change.key, change.value);
  else
    cache_.invalidate(change.key);
}

void read_path::invalidate_all() {
  ENSURE(bypassing_);
  floors_.clear();
  filter_.invalidate();
  cache_.clear();
}

} // namespace queen::persistence
