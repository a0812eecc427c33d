// The claims that one pop has in flight. Leases in different lanes reply in any
// order, but the pop takes its partitions in the order of the claims.

#pragma once

#include "actors/consumer_group/consumer_group_messages.hpp"

namespace queen::actors {

class claim_round {
public:
  void expect(domain::partition_id partition) {
    expected_.push_back(partition);
  }
  bool is_complete() const { return expected_.empty(); }

  /// Calls `take` with each reply whose turn has come.
  template <class Take>
  void add(claim_reply& reply, Take take) {
    ENSURE(!is_complete());
    if (reply.partition != expected_[next_])
      return void(early_.emplace(reply.partition, std::move(reply)));
    take(reply);
    while (++next_ < expected_.size()) {
      auto early = early_.extract(expected_[next_]);
      if (!early)
        return;
      take(early.mapped());
    }
    ENSURE(early_.empty());
    expected_.clear();
    next_ = 0;
  }

private:
  boost::container::small_vector<domain::partition_id, 16> expected_;
  size_t next_ = 0;
  std::map<domain::partition_id, claim_reply> early_;
};

} // namespace queen::actors
