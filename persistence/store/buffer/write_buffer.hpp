// The rows that a write_behind has not written through yet: an active table
// that takes writes, and a frozen one that stays readable while it is written.
// Not thread safe.

#pragma once

#include "persistence/store/buffer/overlay_cursor.hpp"
#include "persistence/store/buffer/row_table.hpp"

namespace queen::persistence {

class write_buffer {
public:
  void write(row_change&& change) { active_->write(std::move(change)); }
  /// The newest change of the key; null if there is none.
  const buffered_row* find(const hashed_key& key) const {
    const auto* row = active_->find(key);
    return row ? row : frozen_->find(key);
  }
  /// Copies the changes in [lower, upper). Empty if there are too many.
  std::optional<row_overlay> overlay(std::string_view lower,
                                     std::string_view upper);
  /// The lowest changed key in [lower, upper).
  std::optional<std::string> first_key(std::string_view lower,
                                       std::string_view upper);
  bool empty() const { return active_->empty() && frozen_->empty(); }
  size_t active_bytes() const { return active_->bytes(); }
  size_t bytes() const { return active_->bytes() + frozen_->bytes(); }

  /// Freezes the active table. The frozen one must be empty.
  void freeze();
  /// The caller of `freeze` may read it while other threads use the buffer.
  const row_table& frozen() const { return *frozen_; }
  /// Exchanges the frozen table for an empty one, so that the caller can
  /// allocate and free outside its lock.
  void release_frozen(std::unique_ptr<row_table>& spare);

private:
  std::unique_ptr<row_table> active_ = std::make_unique<row_table>();
  std::unique_ptr<row_table> frozen_ = std::make_unique<row_table>();
};

} // namespace queen::persistence
