// The bytes of a row, for as long as somebody shares them. A message is encoded
// once: the store that it waits in, the partition that keeps it in memory and
// the answers that it goes out with all look at the same bytes.

#pragma once

#include "config/inline_bytes.hpp"

#include <memory>
#include <string>
#include <string_view>

namespace queen::persistence {

/// A row that is being encoded or decoded, and is not kept.
using row_buffer = inline_bytes<1024>;

struct shared_row {
  std::shared_ptr<const void> owner; // of what `bytes` looks at
  std::string_view bytes;

  shared_row() = default;
  shared_row(std::shared_ptr<const void> whose, std::string_view what)
    : owner(std::move(whose)), bytes(what) {}
  shared_row(const std::shared_ptr<const std::string>& text)
    : owner(text), bytes(*text) {}
  explicit shared_row(std::string text)
    : shared_row(std::make_shared<const std::string>(std::move(text))) {}

  /// Needs only one allocation.
  static shared_row copy_of(std::string_view text) {
    auto memory = std::make_shared_for_overwrite<char[]>(text.size());
    const std::string_view copy{memory.get(),
                                text.copy(memory.get(), text.size())};
    return {std::move(memory), copy};
  }
};

} // namespace queen::persistence
