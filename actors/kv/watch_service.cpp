#include "actors/kv/watch_service.hpp"

#include "actors/domain/meta_rows.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/own_entries.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

watch_service::watch_service(kv_actor::pointer self, context_ptr context,
                             const domain::uuid& tenant, domain::version_t last)
  : self_(self), context_(std::move(context)), tenant_(tenant),
    deletions_(last), watches_(tenant, *context_->store),
    last_request_(own_sequence_base) {}

void watch_service::start(start_watch message) {
  if (!std::exchange(subscribed_, true))
    context_->consumers->add(expired_keys_channel, self_);
  auto timeout = std::chrono::milliseconds(message.request->timeout_ms);
  auto ticket =
    watches_.add(std::move(message.request), std::move(message.client));
  self_->delayed_send(self_, timeout, watch_timeout{ticket});
}

void watch_service::on_timeout(uint64_t ticket) {
  if (auto expired = watches_.expire(ticket))
    reply(std::move(*expired));
}

void watch_service::on_applied(const applied_item& update) {
  if (update.entry) {
    deletions_.record(*update.entry, tenant_);
    watches_.applied(*update.entry);
    if (update.entry->keys_expired)
      watches_.keys_expired();
  }
  auto proposal = proposals_.find(update.sequence);
  if (proposal == proposals_.end())
    return;
  if (auto completed = std::get_if<key_watches::completion>(&proposal->second))
    completed->client(std::move(completed->reply));
  else
    indexing_.erase(std::get<std::string>(proposal->second));
  proposals_.erase(proposal);
}

// -- indexing -----------------------------------------------------------------

/// The version up to which deletions may be unrecorded.
domain::version_t watch_service::forgotten(domain::time_us now,
                                           domain::version_t last) const {
  auto recorded = domain::read_row<uint64_t>(
    *context_->store, domain::key::kv_forgotten(tenant_));
  auto expired = recorded.value_or(0);
  if (expired == 0 && deletions_.any_expired(now))
    expired = last; // not recorded yet
  // Changes before a restore or a forced recovery may be lost.
  auto gap_end = domain::read_row<uint64_t>(
    *context_->store, domain::key::meta(versions_from_row));
  return std::max({expired, deletions_.forgotten(), gap_end.value_or(1) - 1});
}

std::vector<std::string> watch_service::needing_index() const {
  auto spaces = watches_.needing_index(context_->now());
  std::erase_if(spaces, [this](auto& ns) { return indexing_.contains(ns); });
  return spaces;
}

void watch_service::build_index(
  const std::string& ns, domain::version_t version,
  const std::vector<domain::erase_kv>& unapplied) {
  const auto now = context_->now();
  domain::watch_space effect;
  effect.tenant = tenant_;
  effect.ns = ns;
  effect.version = version;
  effect.forgotten = forgotten(now, version - 1);
  effect.until = now + index_ttl_us;
  effect.limit = context_->limits.slices.indexed_keys;
  effect.deleted = deletions_.in_namespace(ns);
  effect.deleted.insert(effect.deleted.end(), unapplied.begin(),
                        unapplied.end());
  indexing_.insert(ns);
  self_->send(context_->raft,
              own_entry(*context_, {std::move(effect)}, await(ns)));
}

// -- replies ------------------------------------------------------------------

void watch_service::poll(domain::version_t upto, domain::time_us now) {
  for (auto& completed :
       watches_.poll(upto, now, context_->limits.slices.watch_rows))
    reply(std::move(completed));
  if (watches_.any_behind() && !std::exchange(resume_scheduled_, true))
    self_->send(self_, resume_watches{});
}

void watch_service::reply(key_watches::completion completed) {
  const auto read_meta = [this](const char* name) {
    return domain::read_row<uint64_t>(*context_->store,
                                      domain::key::meta(name));
  };
  if (const auto restored_at = read_meta(restored_at_row)) {
    completed.reply.restored_at = static_cast<domain::time_us>(*restored_at);
    completed.reply.restored_version = read_meta(versions_from_row).value_or(0);
  }
  // Wait for a read barrier: a newer leader may have changed what was read.
  if (context_->clustered())
    self_->send(context_->raft,
                read_barrier{context_->epoch, await(std::move(completed))});
  else
    completed.client(std::move(completed.reply));
}

std::shared_ptr<in_flight> watch_service::await(purpose goal) {
  proposals_.emplace(++last_request_, std::move(goal));
  return notifying(self_, last_request_);
}

} // namespace queen::actors
