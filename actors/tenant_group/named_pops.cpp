#include "actors/tenant_group/named_pops.hpp"

#include "actors/consumer_group/lease_release.hpp"
#include "actors/protocol/attempt_fences.hpp"
#include "actors/protocol/lease_record.hpp"
#include "actors/query/queries.hpp"
#include "actors/tenant_group/fenced_reply.hpp"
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
  if (precedes_running(*pop))
    return client(superseded_error());
  if (!locks_.drain(name)) {
    // The other attempt may be a long poll whose client has given it up.
    if (const auto other = running_.extract(pop->name))
      router_.cancel(attempt_of(*pop, other.mapped().request_id), {});
    return wait_for(name, {pop, std::move(client)});
  }
  const auto status =
    status_of_attempt(*parts_.context, pop->name, pop->attempt);
  if (status == attempt_status::superseded)
    return client(superseded_error());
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
  // It may be the client's latest attempt, so it could get a live batch above.
  if (status == attempt_status::uncertain)
    return client(superseded_error());
  set_running(*pop);
  client = holding({locks_.pin(name)}, std::move(client));
  router_.serve(pop,
                fenced_reply(self_, parts_.context, *pop, std::move(client)),
                std::move(released), std::move(hold));
}

std::optional<domain::reply>
named_pops::reply_to_resent(const domain::pop& pop) const {
  if (status_of_attempt(*parts_.context, pop.name, pop.attempt) ==
      attempt_status::superseded)
    return superseded_error();
  if (auto batch = find_leased_batch(*parts_.context, pop))
    return batch;
  // Without numbers, only request ids order the attempts: they begin with their
  // time. The other attempt goes on, so an empty batch would not be final.
  const auto* other = find_running(pop);
  if (other && pop.attempt.number == 0 && pop.request_id < other->request_id)
    return pop.attempt.is_stamped() ? domain::reply{superseded_error()}
                                    : no_batch(pop);
  return std::nullopt;
}

const named_pops::running_pop*
named_pops::find_running(const domain::pop& pop) const {
  const auto found = running_.find(pop.name);
  return found != running_.end() &&
             locks_.is_in_use(lock_key::pop_name(pop.name))
           ? &found->second
           : nullptr;
}

bool named_pops::precedes_running(const domain::pop& pop) const {
  const auto* other = pop.attempt.number != 0 ? find_running(pop) : nullptr;
  return other && other->attempt.call == pop.attempt.call &&
         other->attempt.number > pop.attempt.number;
}

bool named_pops::is_taken_over(const domain::uuid& lease) const {
  return find_record(lease) || has_release_fence(*parts_.context, lease);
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
  const auto& context = *parts_.context;
  auto effects = missing_fences(context, earlier.name, earlier.attempt);
  effects.push_back(lease_record(lease, lease));
  if (earlier.attempt.is_stamped()) // it outlasts the record
    effects.push_back(release_fence(context, lease));
  log_.append(
    std::move(effects),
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
  running_[pop.name] = {pop.request_id, pop.attempt};
}

} // namespace queen::actors
