// One operation of a write batch, and the arena that owns its bytes.

#pragma once

#include "persistence/store/shared_row.hpp"

#include <cstdint>
#include <vector>

namespace queen::persistence {

/// Refers into the arena of the batch or table that holds it.
struct row_change {
  enum class kind : uint8_t { put, erase, erase_range };

  kind type = kind::put;
  std::string_view key;
  std::string_view value = {}; // erase_range: the exclusive end
  /// If set, this owns `value`, which is then never copied.
  std::shared_ptr<const void> owner = nullptr;

  bool erases() const { return type == kind::erase; }
};

class byte_arena {
public:
  /// Aligned to eight bytes, and valid until `clear`.
  char* allocate(size_t bytes) {
    if (bytes > block_bytes / 4)
      return add_block(large_, bytes);
    if (blocks_.empty() || used_ + bytes > block_bytes) {
      add_block(blocks_, block_bytes);
      used_ = 0;
    }
    auto* start = blocks_.back().get() + used_;
    __builtin_prefetch(start + std::min<size_t>(512, block_bytes - used_), 1);
    used_ += (bytes + 7) / 8 * 8;
    return start;
  }
  std::string_view copy(std::string_view bytes) {
    if (bytes.empty())
      return "";
    auto* target = allocate(bytes.size());
    return {target, bytes.copy(target, bytes.size())};
  }
  /// Keeps one block.
  void clear() {
    blocks_.resize(blocks_.empty() ? 0 : 1);
    large_.clear();
    used_ = 0;
  }

private:
  using block_list = std::vector<std::unique_ptr<char[]>>;
  static constexpr size_t block_bytes = 32 << 10;

  static char* add_block(block_list& list, size_t bytes) {
    return list.emplace_back(std::make_unique_for_overwrite<char[]>(bytes))
      .get();
  }

  block_list blocks_, large_;
  size_t used_ = 0; // of the last block
};

} // namespace queen::persistence
