// Merges the replies of all Raft groups to one command into a single reply, or
// passes on the first failure. Thread safe.

#pragma once

#include "actors/domain/replies.hpp"
#include "config/ensure.hpp"

#include <mutex>

namespace queen::net {

/// `Reply` has one element of `groups` from each group.
template <class Reply>
class reply_collector : public domain::reply_port {
public:
  reply_collector(size_t groups, domain::reply_to client)
    : missing_(groups), client_(std::move(client)) {
    merged_.groups.resize(groups);
  }

  /// `group` is the request id under which that Raft group was asked.
  void deliver(uint64_t group, domain::reply reply) override {
    std::lock_guard lock{mutex_};
    if (auto part = std::get_if<Reply>(&reply);
        part && part->groups.size() == 1) {
      ENSURE(group < merged_.groups.size() && missing_ > 0);
      merged_.groups[group] = std::move(part->groups[0]);
      if (--missing_ == 0)
        client_(std::move(merged_));
    } else {
      client_(std::move(reply)); // only the first reply counts
    }
  }

private:
  std::mutex mutex_;
  size_t missing_;
  Reply merged_;
  domain::reply_to client_;
};

} // namespace queen::net
