// The order in which a bulk replay pushes dead letters: by partition, then by
// the offset of the original. Letters from before format level 3 have no
// offset, so it is looked up in their partition. Reads committed rows in
// slices.

#pragma once

#include "actors/query/letter_search.hpp"

#include <map>

namespace queen::actors::queries {

class letter_order {
public:
  /// Keeps the first `limit` letters.
  explicit letter_order(size_t limit) : limit_(limit) {}

  void add(const found_letter& letter);
  /// After the last `add`. True when `take` may be called.
  bool go_on(const persistence::store& store, size_t rows);
  /// By partition name: the letter of a timer may have no partition id.
  std::map<std::string, std::deque<domain::dead_letter_ref>> take();

private:
  struct entry {
    std::string partition_name;
    domain::partition_id partition = 0;
    std::optional<domain::offset_t> offset;
    domain::time_us failed_at = 0;
    domain::uuid message_id;
    domain::dead_letter_ref letter;
    bool of_timer = false;

    bool operator<(const entry& other) const;
  };
  struct lookup {
    domain::queue_id queue = 0;
    domain::offset_t next = 0;
    std::multimap<domain::uuid, size_t> wanted; // message id to entry
  };

  size_t limit_;
  std::vector<entry> entries_; // a heap with the last on top, until `go_on`
  std::optional<std::map<domain::partition_id, lookup>> lookups_;
};

} // namespace queen::actors::queries
