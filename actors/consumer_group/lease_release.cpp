#include "actors/consumer_group/lease_release.hpp"
#include "actors/domain/operations.hpp"

namespace queen::actors {

const domain::pop* as_leasing_pop(const domain::command& command) {
  auto pop = domain::pop_of(command);
  return pop && !pop->auto_ack ? pop : nullptr;
}

std::shared_ptr<const domain::command>
make_lease_release(const domain::uuid& tenant, const domain::uuid& request_id) {
  domain::extend_lease release;
  release.tenant = tenant;
  release.lease_id =
    to_string(request_id); // a pop's lease id is its request id
  release.seconds = 0;
  return std::make_shared<const domain::command>(std::move(release));
}

bool may_hold_lease(const domain::command& command,
                    const domain::reply& reply) {
  auto failure = std::get_if<error>(&reply);
  return failure &&
         (failure->code == errc::no_leader || failure->code == errc::retry ||
          failure->code == errc::attempt_superseded ||
          failure->code == errc::queue_missing) &&
         as_leasing_pop(command);
}

bool is_lease_release(const domain::command& command) {
  auto release = std::get_if<domain::extend_lease>(&command);
  return release && release->seconds == 0u;
}

bool is_batch(const domain::reply& reply) {
  auto popped = domain::pop_reply_of(reply);
  return popped && !popped->partitions.empty();
}

} // namespace queen::actors
