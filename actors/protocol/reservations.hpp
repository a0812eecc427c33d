// Per-key FIFO reservations. A transaction joins the queues of all its keys at
// once and holds them when it is first in each; there is no overtaking. All
// participants see transactions in the same order, so there is no deadlock. A
// waiting transaction's job is stored here until it may run.

#pragma once

#include "config/ensure.hpp"

#include <boost/container/small_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace queen::actors {

template <class Key, class Job>
class reservations {
public:
  using key_list = boost::container::small_vector<Key, 2>;

  /// Returns `job` if the transaction holds all its keys immediately. Keys may
  /// repeat. It also waits for the transactions in `after`, whatever their
  /// keys.
  std::optional<Job> enter(uint64_t sequence, key_list keys, Job job,
                           const std::vector<uint64_t>& after = {}) {
    ENSURE(!contains(sequence));
    sort_unique(keys);
    if (empty()) {
      sole_.emplace(sequence, std::move(keys));
      return job;
    }
    if (auto first = std::exchange(sole_, std::nullopt)) {
      for (auto& key : first->second)
        queues_[key].push_back(first->first);
      positions_.try_emplace(first->first,
                             position{std::move(first->second), 0, {}});
    }
    size_t blockers = 0;
    for (auto& key : keys) {
      auto& queue = queues_[key];
      blockers += queue.empty() ? 0 : 1;
      queue.push_back(sequence);
    }
    for (auto predecessor : after)
      if (auto i = positions_.find(predecessor); i != positions_.end()) {
        i->second.followers.push_back(sequence);
        ++blockers;
      }
    positions_.try_emplace(sequence, position{std::move(keys), blockers, {}});
    if (blockers == 0)
      return job;
    waiting_.emplace(sequence, std::move(job));
    return std::nullopt;
  }

  /// Releases what the transaction holds or waits for; unknown ids are ignored.
  /// Returns the jobs that this unblocks, in order.
  std::vector<Job> leave(uint64_t sequence) {
    if (sole_ && sole_->first == sequence) {
      sole_.reset();
      return {};
    }
    auto i = positions_.find(sequence);
    if (i == positions_.end())
      return {};
    auto removed = std::move(i->second);
    positions_.erase(i);
    if (removed.blockers != 0)
      waiting_.erase(sequence);
    auto next = std::move(removed.followers);
    for (auto& key : removed.keys) {
      auto queue = queues_.find(key);
      auto& waiters = queue->second;
      bool first = waiters.front() == sequence;
      waiters.erase(std::find(waiters.begin(), waiters.end(), sequence));
      if (waiters.empty())
        queues_.erase(queue);
      else if (first)
        next.push_back(waiters.front());
    }
    if (positions_.empty()) {
      ENSURE(queues_.empty());
      queues_ = decltype(queues_){}; // an idle actor keeps no table
    }
    std::sort(next.begin(), next.end());
    std::vector<Job> ready;
    for (auto id : next)
      if (auto waiter = positions_.find(id);
          waiter != positions_.end() && --waiter->second.blockers == 0)
        ready.push_back(std::move(waiting_.extract(id).mapped()));
    return ready;
  }

  /// Releases the transaction and passes each job that this unblocks to `run`,
  /// which returns the job's transaction if that is to leave at once. Such a
  /// chain is as long as a key's queue, so `run` must not recurse instead.
  template <class Run>
  void leave(uint64_t sequence, Run run) {
    auto stack = leave(sequence);
    std::reverse(stack.begin(), stack.end());
    while (!stack.empty()) {
      auto job = std::move(stack.back());
      stack.pop_back();
      if (const std::optional<uint64_t> finished = run(std::move(job))) {
        auto unblocked = leave(*finished);
        std::move(unblocked.rbegin(), unblocked.rend(),
                  std::back_inserter(stack));
      }
    }
  }

  size_t size() const { return positions_.size() + (sole_ ? 1 : 0); }
  bool empty() const { return size() == 0; }
  bool contains(uint64_t sequence) const {
    return sole_ ? sole_->first == sequence : positions_.count(sequence) != 0;
  }
  /// Visits the first `limit` transactions with their id and whether they wait.
  template <class Visitor>
  void for_each(size_t limit, Visitor visit) const {
    if (sole_ && limit > 0)
      visit(sole_->first, false);
    for (auto& [sequence, state] : positions_) {
      if (limit-- == 0)
        return;
      visit(sequence, state.blockers != 0);
    }
  }

private:
  struct position {
    key_list keys;
    size_t blockers; // queues and transactions that it waits for
    std::vector<uint64_t> followers; // wait for this transaction to leave
  };

  static void sort_unique(key_list& keys) {
    std::sort(keys.begin(), keys.end());
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  }

  // Fast path: a sole transaction and its keys are kept out of the queues.
  std::optional<std::pair<uint64_t, key_list>> sole_;
  // Never iterated, so the hash cannot affect any order.
  boost::unordered_flat_map<Key, boost::container::small_vector<uint64_t, 1>>
    queues_;
  std::map<uint64_t, position> positions_;
  std::map<uint64_t, Job> waiting_;
};

} // namespace queen::actors
