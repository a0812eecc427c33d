#include "persistence/store/buffer/write_buffer.hpp"

#include "config/ensure.hpp"

namespace queen::persistence {

namespace {

// A scan copies the buffered rows of its range, up to these limits.
constexpr size_t overlay_rows_max = 64, overlay_bytes_max = 64 << 10;

} // namespace

std::optional<row_overlay> write_buffer::overlay(std::string_view lower,
                                                 std::string_view upper) {
  row_overlay out;
  size_t copied_bytes = 0;
  for (auto* table : {active_.get(), frozen_.get()})
    for (const auto* row : table->range(lower, upper, overlay_rows_max + 1)) {
      copied_bytes += row->owner ? 0 : row->value.size();
      if (out.size() == overlay_rows_max || copied_bytes > overlay_bytes_max)
        return std::nullopt;
      out.emplace(row->key.bytes, row->share());
    }
  return out;
}

std::optional<std::string> write_buffer::first_key(std::string_view lower,
                                                   std::string_view upper) {
  std::optional<std::string> first;
  for (auto* table : {active_.get(), frozen_.get()})
    for (const auto* row : table->range(lower, upper, 1))
      if (!first || row->key.bytes < *first)
        first = row->key.bytes;
  return first;
}

void write_buffer::freeze() {
  ENSURE(frozen_->empty());
  frozen_.swap(active_);
}

void write_buffer::release_frozen(std::unique_ptr<row_table>& spare) {
  ENSURE(spare->empty());
  frozen_.swap(spare);
}

} // namespace queen::persistence
