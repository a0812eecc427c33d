#include "actors/node/admission/fair_queue.hpp"

#include <algorithm>

namespace queen::actors {

void fair_queue::push(const entry& request) {
  const auto& profile = request.profile;
  auto& queue_class = classes_[profile.queue_class];
  auto& client = clients_[request.client];
  auto& tenant_classes = classes_by_tenant_[profile.tenant];
  tenant_classes += queue_class.ids.empty();
  // Each of a tenant's classes advances more slowly the more classes it has.
  queue_class.last_finish = std::max(virtual_time_, queue_class.last_finish) +
                            profile.cost * tenant_classes;
  client.last_finish = std::max(client.last_finish, queue_class.last_finish);
  queue_class.ids.insert(request.id);
  client.ids.insert(request.id);
  queued_.emplace(request.id, queued_request{request, client.last_finish});
  order_.emplace(client.last_finish, request.id);
}

const fair_queue::entry& fair_queue::front() const {
  return queued_.at(order_.begin()->second).request;
}

fair_queue::entry fair_queue::pop() {
  const auto request = front();
  virtual_time_ = std::max(virtual_time_, order_.begin()->first);
  erase(request.id);
  return request;
}

void fair_queue::erase(uint64_t id) {
  const auto [request, finish] = queued_.at(id);
  queued_.erase(id);
  order_.erase({finish, id});
  // Returns true if that was the last request.
  auto leave = [id](auto& backlogs, uint64_t key) {
    auto& ids = backlogs.at(key).ids;
    ids.erase(id);
    return ids.empty() && backlogs.erase(key) > 0;
  };
  leave(clients_, request.client);
  if (leave(classes_, request.profile.queue_class) &&
      --classes_by_tenant_.at(request.profile.tenant) == 0)
    classes_by_tenant_.erase(request.profile.tenant);
}

int64_t fair_queue::oldest_arrival_us() const {
  return queued_.begin()->second.request.arrival_us;
}

std::optional<int64_t>
fair_queue::oldest_arrival_us(uint64_t queue_class) const {
  const auto found = classes_.find(queue_class);
  if (found == classes_.end())
    return std::nullopt;
  return queued_.at(*found->second.ids.begin()).request.arrival_us;
}

} // namespace queen::actors
