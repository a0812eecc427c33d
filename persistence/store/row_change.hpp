// One operation of a write batch, and the arena that owns its bytes.

#pragma once

#include "persistence/store/shared_row.hpp"

#include <cstdint>
#include <memory_resource>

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
  /// The copy is valid until `clear`.
  std::string_view copy(std::string_view bytes) {
    if (bytes.empty())
      return "";
    auto* target = static_cast<char*>(memory_.allocate(bytes.size(), 1));
    return {target, bytes.copy(target, bytes.size())};
  }
  void clear() { memory_.release(); }

private:
  std::pmr::monotonic_buffer_resource memory_;
};

} // namespace queen::persistence
