// Which dead letters a call is about. It looks at some rows at a time, so that
// others get their turn in between. A function of the store alone.

#pragma once

#include "actors/domain/where.hpp"
#include "actors/query/long_read.hpp"

#include <deque>
#include <optional>
#include <vector>

namespace queen::actors::queries {

struct found_letter {
  domain::dead_letter_ref which;
  std::string queue;
  domain::dead_letter_row row;
};

class letter_search {
public:
  explicit letter_search(const domain::replay_dead_letter& what);
  explicit letter_search(const domain::remove_dead_letters& what);
  explicit letter_search(const domain::replay_dead_letters& what);

  /// True when there are no more. What it looks at takes away from `rows`.
  bool go_on(const persistence::store& from, size_t& rows);
  /// Those that were found since it was last asked.
  std::vector<found_letter> take() { return std::exchange(found_, {}); }
  size_t found() const { return found_.size(); }
  /// Set when the filter could not judge a letter, which ends the search.
  const std::optional<error>& failure() const { return failure_; }

private:
  struct queue {
    domain::queue_id id = 0;
    std::string name;
    row_walk rows;
  };
  void look_at(const persistence::store& from, std::string_view record);
  void add(std::string_view value);
  bool matches(const domain::dead_letter_row& row) const;

  domain::uuid id_; // nil: all that match
  std::optional<std::string> name_, group_, partition_name_, signature_;
  domain::where where_;
  domain::time_us from_ = 0, to_ = INT64_MAX; // of the failure
  domain::partition_id partition_ = 0;
  std::string transaction_id_;
  row_walk queues_;
  std::deque<queue> left_;
  std::vector<found_letter> found_;
  std::optional<error> failure_;
  persistence::payload_key_ptr key_; // of the store
};

} // namespace queen::actors::queries
