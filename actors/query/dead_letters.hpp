// Dead letters as a page, the newest failure first. A function of the store
// alone.

#pragma once

#include "actors/query/positions.hpp"

namespace queen::actors::browse {

struct dead_letter_filter {
  std::optional<std::string> queue, group, partition, signature;
  domain::time_us from = 0, to = INT64_MAX; // of the failure, both included
  size_t limit = 100, offset = 0;
};

struct dead_letter_page {
  struct letter {
    std::string queue;
    domain::dead_letter_row row;
    bool readable = true; // false: the payload could not be decrypted
  };
  std::vector<letter> letters; // fewer than asked for when they are too large
  uint64_t total = 0;          // that match, on all pages
};

dead_letter_page dead_letters(const persistence::store& rows,
                              const domain::uuid& tenant,
                              const dead_letter_filter& filter);

} // namespace queen::actors::browse
