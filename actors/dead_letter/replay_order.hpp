// The order in which a bulk replay pushes dead letters: by partition, then by
// the offset of the original message. Dead letters written before format level
// 3 have no offset, so it is looked up in the partition, in slices.

#pragma once

#include "actors/dead_letter/dead_letter_search.hpp"

#include <map>

namespace queen::actors::queries {

class replay_order {
public:
  struct located {
    domain::dead_letter_ref letter;
    std::optional<domain::offset_t> offset; // of its message, if that is known
  };

  /// Keeps the first `limit` dead letters.
  explicit replay_order(size_t limit) : limit_(limit) {}

  void add(const found_dead_letter& letter);
  /// Call after the last `add`. Returns true when `take` may be called.
  bool step(const persistence::store& store, size_t budget);
  /// The first `count`, keyed by partition name, because a timer's dead letter
  /// may have no partition id.
  std::map<std::string, std::deque<located>> take(size_t count = SIZE_MAX);

private:
  struct entry {
    std::string partition_name;
    domain::partition_id partition = 0;
    std::optional<domain::offset_t> offset;
    domain::time_us failed_at = 0;
    domain::uuid message_id;
    domain::dead_letter_ref letter;
    bool from_timer = false;

    bool operator<(const entry& other) const;
  };
  struct lookup {
    domain::queue_id queue = 0;
    domain::offset_t next = 0;
    std::multimap<domain::uuid, size_t> unresolved; // message id to entry
  };

  size_t limit_;
  std::vector<entry> entries_; // a max-heap until the first `step`
  std::optional<std::map<domain::partition_id, lookup>> lookups_;
};

} // namespace queen::actors::queries
