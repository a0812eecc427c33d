// Orders waiting requests so that tenants get equal shares of the cost, and a
// tenant's classes get equal parts of its share (self-clocked fair queueing).
// The requests of one client keep their order. Pure.

#pragma once

#include "actors/node/admission/request_cost.hpp"

#include <map>
#include <optional>
#include <set>
#include <unordered_map>

namespace queen::actors {

class fair_queue {
public:
  struct entry {
    uint64_t id = 0; // increases with arrival
    request_profile profile;
    uint64_t client = 0;
    int64_t arrival_us = 0;
  };

  void push(const entry& request);
  /// These require that the queue is not empty.
  const entry& front() const;
  entry pop();
  int64_t oldest_arrival_us() const;
  /// Requires that the request is queued.
  void erase(uint64_t id);

  bool empty() const { return queued_.empty(); }
  size_t clients() const { return clients_.size(); }
  bool has_client(uint64_t client) const { return clients_.contains(client); }
  /// Empty if no request of the class is queued.
  std::optional<int64_t> oldest_arrival_us(uint64_t queue_class) const;

private:
  struct queued_request {
    entry request;
    uint64_t finish = 0; // in virtual time, which counts cost
  };
  struct backlog {
    std::set<uint64_t> ids;
    uint64_t last_finish = 0;
  };

  uint64_t virtual_time_ = 0;
  std::map<uint64_t, queued_request> queued_;     // by id
  std::set<std::pair<uint64_t, uint64_t>> order_; // finish, id
  // These have no entries without queued requests.
  std::unordered_map<uint64_t, backlog> classes_, clients_;
  std::unordered_map<uint64_t, uint64_t> classes_by_tenant_;
};

} // namespace queen::actors
