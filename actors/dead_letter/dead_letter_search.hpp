// Finds the dead letters that a replay or purge selects. It reads committed
// rows in slices so that other actors can run in between.

#pragma once

#include "actors/domain/where.hpp"
#include "actors/query/long_read.hpp"

#include <deque>
#include <optional>
#include <set>
#include <vector>

namespace queen::actors::queries {

struct found_dead_letter {
  domain::dead_letter_ref ref;
  std::string queue;
  domain::dead_letter_row row;
};

class dead_letter_search {
public:
  explicit dead_letter_search(const domain::replay_dead_letter& command);
  explicit dead_letter_search(const domain::remove_dead_letters& command);
  explicit dead_letter_search(const domain::replay_dead_letters& command);

  /// Subtracts the rows it reads from `budget`. Returns true when the search is
  /// complete.
  bool step(const persistence::store& store, size_t& budget);
  /// Returns the dead letters found since the last call.
  std::vector<found_dead_letter> take() { return std::exchange(found_, {}); }
  size_t found() const { return found_.size(); }
  /// Set if the filter could not be evaluated, which ends the search.
  const std::optional<error>& failure() const { return failure_; }

private:
  struct queue_scan {
    domain::queue_id id = 0;
    std::string name;
    bool unordered = false;
    row_scan rows;
  };
  void add_queue(const persistence::store& store, std::string_view record);
  void add(domain::dead_letter_row row);
  bool matches(const domain::dead_letter_row& row, bool unordered) const;

  domain::uuid id_; // nil: select by the other criteria
  std::optional<std::string> queue_name_, group_, partition_name_, signature_;
  std::set<std::string> job_names_; // empty: all
  domain::where where_;
  domain::time_us from_ = 0, to_ = INT64_MAX; // failure time
  domain::partition_id partition_ = 0;
  std::string transaction_id_;
  row_scan queues_;
  std::deque<queue_scan> remaining_;
  std::vector<found_dead_letter> found_;
  std::optional<error> failure_;
  persistence::payload_key_ptr payload_key_;
};

} // namespace queen::actors::queries
