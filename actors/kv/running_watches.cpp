#include "actors/kv/running_watches.hpp"

#include "actors/applier/group_rows.hpp"
#include "actors/domain/stored_rows.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

namespace {

// Ids of its own entries; the tenant group's count up from 1.
constexpr call_id own_calls = call_id{1} << 62;
constexpr uint32_t keys_an_entry = 1024; // are listed in a few milliseconds
constexpr size_t rows_a_turn = 1024;     // about a millisecond

} // namespace

running_watches::running_watches(kv_actor::pointer self, context_ptr context,
                                 const domain::uuid& tenant,
                                 domain::version_t last)
  : self_(self), context_(std::move(context)), tenant_(tenant),
    deletions_(last), watches_(tenant, *context_->store),
    last_call_(own_calls) {}

void running_watches::asked(watch_asked what) {
  if (!std::exchange(listens_, true))
    context_->consumers->add(keys_that_end, self_);
  auto wait = std::chrono::milliseconds(what.what->timeout_ms);
  auto ticket = watches_.add(std::move(what.what), std::move(what.client));
  self_->delayed_send(self_, wait, watch_over{ticket});
}

void running_watches::over(uint64_t ticket) {
  if (auto nothing = watches_.end(ticket))
    answer(std::move(*nothing));
}

void running_watches::on_applied(const applied_call& call) {
  if (call.entry) {
    deletions_.note(*call.entry, tenant_);
    watches_.applied(*call.entry);
    if (call.entry->keys_ended)
      watches_.keys_ended();
  }
  auto own = own_.find(call.call);
  if (own == own_.end())
    return;
  if (auto told = std::get_if<key_watches::answer>(&own->second))
    told->client(std::move(told->what));
  else
    listing_.erase(std::get<std::string>(own->second));
  own_.erase(own);
}

// -- listing ------------------------------------------------------------------

/// Up to which version keys may have gone that nobody has noted.
domain::version_t running_watches::forgotten(domain::time_us now,
                                             domain::version_t last) const {
  auto noted = domain::read_row<uint64_t>(*context_->store,
                                          domain::key::kv_forgotten(tenant_));
  auto ended = noted.value_or(0);
  if (ended == 0 && deletions_.any_expired(now))
    ended = last; // before the group's level had a place for it
  // Changes before a restore or a forced recovery may be lost.
  auto gap_end = domain::read_row<uint64_t>(
    *context_->store, domain::key::meta(versions_from_row));
  return std::max({ended, deletions_.forgotten(), gap_end.value_or(1) - 1});
}

void running_watches::list(const std::string& ns, domain::version_t version,
                           domain::time_us now) {
  domain::watch_space what;
  what.tenant = tenant_;
  what.ns = ns;
  what.version = version;
  what.forgotten = forgotten(now, version - 1);
  what.until = now + listed_us;
  what.limit = keys_an_entry;
  what.deleted = deletions_.of(ns);
  auto entry = std::make_shared<domain::log_entry>();
  entry->stamp = now;
  entry->effects.push_back(std::move(what));
  listing_.insert(ns);
  propose_own(std::move(entry), ns);
}

// -- answers ------------------------------------------------------------------

void running_watches::look(domain::version_t upto, domain::time_us now) {
  for (auto& one : watches_.look(upto, now, rows_a_turn))
    answer(std::move(one));
  if (watches_.any_behind() && !std::exchange(goes_on_, true))
    self_->send(self_, watch_on{});
}

// The next leader may have changed what was read here.
void running_watches::answer(key_watches::answer what) {
  if (context_->clustered())
    propose_own(nullptr, std::move(what));
  else
    what.client(std::move(what.what));
}

void running_watches::propose_own(std::shared_ptr<domain::log_entry> entry,
                                  purpose what) {
  auto waiting = std::make_shared<in_flight>();
  waiting->call = ++last_call_;
  waiting->listener = self_;
  own_.emplace(waiting->call, std::move(what));
  self_->send(context_->raft,
              propose{context_->epoch, std::move(entry), std::move(waiting)});
}

} // namespace queen::actors
