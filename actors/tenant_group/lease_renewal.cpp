#include "actors/tenant_group/lease_renewal.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/tenant_group/pop_router.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

namespace queen::actors {

// A repeat can arrive after its client has received the batch through another
// one, and has extended the lease.
bool lease_renewal::could_shorten_lease() const {

  const auto& store = *parts_.context->store;
  const auto found = find_leased_batch(*parts_.context, attempt_);
  const auto* batch = found ? std::get_if<domain::pop_reply>(&*found) : nullptr;
  if (!batch)
    return false;
  return std::any_of(
    batch->partitions.begin(), batch->partitions.end(),
    [&](const auto& popped) {
      const auto queue = domain::read_row<domain::queue_record>(
        store, domain::key::queue(attempt_.tenant, popped.queue));
      if (!queue)
        return false;
      const auto cursor = domain::read_row<domain::cursor_record>(
        store, domain::key::cursor(queue->id, attempt_.group, popped.id));
      const int64_t seconds =
        attempt_.lease_seconds.value_or(queue->options.lease_time);
      return cursor && cursor->expires_at >=
                         parts_.context->now() + seconds * domain::second_us;
    });
}

bool lease_renewal::run_slice() {
  const auto lease = lock_key::lease(attempt_.request_id);
  if (!parts_.locks.drain(lease)) {
    parts_.locks.wait(
      lease, [self = shared_from_this()] { self->parts_.work.submit(self); });
    return true;
  }
  auto respond = on_reply([context = parts_.context, attempt = attempt_,
                           client = std::move(client_)](domain::reply reply) {
    if (!std::holds_alternative<error>(reply))
      reply = find_leased_batch(*context, attempt)
                .value_or(domain::pop_reply{{}, {}, attempt.group});
    client(std::move(reply));
  });
  if (could_shorten_lease()) {
    respond(domain::extend_reply{});
    return true;
  }

  const auto extension =
    std::make_shared<const domain::extend_lease>(domain::extend_lease{
      attempt_.tenant, to_string(attempt_.request_id), attempt_.lease_seconds});
  parts_.launcher.launch(parts_.planner.plan_extension(
    extension, holding({parts_.locks.pin(lease)}, std::move(respond))));
  return true;
}

} // namespace queen::actors
