#include "actors/tenant_group/named_pops.hpp"

#include "actors/consumer_group/lease_release.hpp"
#include "actors/protocol/lease_record.hpp"
#include "actors/query/queries.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

namespace queen::actors {

namespace {

domain::pop attempt_of(domain::pop pop, const domain::uuid& request_id) {
  pop.request_id = request_id;
  return pop;
}

domain::reply no_batch(const domain::pop& pop) {
  return domain::pop_reply{{}, {}, pop.group};
}

} // namespace

void named_pops::serve(const pop_ptr& pop, domain::reply_to client,
                       std::vector<released_partition> released,
                       sync_hold_ptr hold) {
  const auto name = lock_key::pop_name(pop->name);
  if (pop->name.nil())
    return router_.serve(pop, std::move(client), std::move(released),
                         std::move(hold));
  if (!locks_.drain(name)) {
    // The other attempt may be a long poll whose client has given it up.
    if (const auto other = running_.extract(pop->name))
      router_.cancel(attempt_of(*pop, other.mapped()), {});
    return wait_for(name, {pop, std::move(client)});
  }
  if (auto record = find_record(pop->name)) {
    const auto* granted = std::get_if<domain::pop_reply>(&*record);
    if (!granted)
      return client(std::move(*record));
    // Its node has resent it, although its client has had this lease id.
    if (is_taken_over(pop->request_id))
      return client(no_batch(*pop));
    if (const auto lease = lock_key::lease(granted->lease_id);
        !locks_.drain(lease))
      return wait_for(lease, {pop, std::move(client)});
    if (const auto earlier = attempt_of(*pop, granted->lease_id);
        find_leased_batch(*parts_.context, earlier))
      return take_over(earlier, std::move(client));
  }
  set_running(*pop);
  router_.serve(pop, holding({locks_.pin(name)}, std::move(client)),
                std::move(released), std::move(hold));
}

std::optional<domain::reply>
named_pops::reply_to_resent(const domain::pop& pop) const {
  if (auto batch = find_leased_batch(*parts_.context, pop))
    return batch;
  // Request ids begin with their time.
  const auto other = running_.find(pop.name);
  if (other != running_.end() && pop.request_id < other->second &&
      locks_.is_in_use(lock_key::pop_name(pop.name)))
    return no_batch(pop);
  return std::nullopt;
}

void named_pops::deliver_again(const domain::pop& pop, domain::reply stored,
                               domain::reply_to client) {
  if (pop.name.nil() || !is_batch(stored))
    return client(std::move(stored));
  parts_.work.submit(
    std::make_shared<lease_renewal>(parts_, pop, std::move(client)));
}

std::optional<domain::reply>
named_pops::find_record(const domain::uuid& key) const {
  return queries::find_stored_result(*parts_.context->store,
                                     parts_.context->now(), key, 0);
}

// The entry's reply comes inside this activation. Any other reply means that
// the leadership, and this object, have ended.
void named_pops::take_over(const domain::pop& earlier,
                           domain::reply_to client) {
  const auto& lease = earlier.request_id;
  auto on_applied =
    on_reply([this, earlier, client = std::move(client)](domain::reply reply) {
      if (std::holds_alternative<error>(reply))
        return client(std::move(reply));
      parts_.work.submit(
        std::make_shared<lease_renewal>(parts_, earlier, client));
    });
  log_.append(
    {lease_record(lease, lease)},
    holding({locks_.pin(lock_key::lease(lease))}, std::move(on_applied)),
    no_batch(earlier));
}

void named_pops::wait_for(const lock_key& key, waiting_pop pop) {
  const auto id = pop.command->request_id;
  waiting_.insert_or_assign(id, std::move(pop));
  locks_.wait(key, [this, id] {
    if (auto found = waiting_.extract(id))
      serve(found.mapped().command, std::move(found.mapped().client));
  });
}

bool named_pops::cancel(const domain::uuid& request_id) {
  const auto found = waiting_.extract(request_id);
  if (found)
    found.mapped().client(no_batch(*found.mapped().command));
  return !found.empty();
}

// Pops end on other threads, so their entries are removed later, in bulk.
void named_pops::set_running(const domain::pop& pop) {
  if (running_.size() >= prune_at_) {
    constexpr size_t ended_min = 64;
    std::erase_if(running_, [this](auto& entry) {
      return !locks_.is_in_use(lock_key::pop_name(entry.first));
    });
    prune_at_ = 2 * running_.size() + ended_min;
  }
  running_[pop.name] = pop.request_id;
}

} // namespace queen::actors
