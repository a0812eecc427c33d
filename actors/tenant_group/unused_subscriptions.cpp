#include "actors/tenant_group/unused_subscriptions.hpp"

#include "actors/domain/former_groups.hpp"
#include "actors/domain/stored_rows.hpp"

#include <utility>

namespace queen::actors {

namespace key = domain::key;

bool unused_subscriptions::is_worth_keeping(const subject& source) const {
  if (keeps_all_)
    return true;
  for (auto rows = domain::scan_prefix(
         store_, key::groups_of(source.tenant, source.name));
       rows->valid(); rows->next())
    if (const auto stored = domain::read_row<domain::group_record>(
          store_, std::string{rows->key()});
        stored && stored->group != domain::queue_mode_group &&
        stored->mode != domain::subscription_mode::all &&
        !former_groups::has_former_start(*stored))
      return true;
  return false;
}

// A pass visits the sources of one tenant after another.
bool unused_subscriptions::try_keep(const subject& source) {
  if (std::exchange(counted_tenant_, source.tenant) != source.tenant)
    kept_ = 0;
  if (kept_ == kept_max_ || !is_worth_keeping(source))
    return false;
  ++kept_;
  return true;
}

std::vector<unused_subscriptions::subject>
unused_subscriptions::scan(domain::time_us now, int limit,
                           const predicate& needed) {
  std::vector<subject> out;
  if (at_start())
    kept_ = 0;
  // The first byte of a key identifies its table.
  auto prefix = key::groups_of({}, "").substr(0, 1);
  auto rows = store_.scan(prefix, key::prefix_end(prefix));
  auto next = position_.empty() ? prefix : position_;
  for (rows->seek(next); limit > 0 && rows->valid();
       --limit, rows->seek(next)) {
    subject candidate;
    std::string group;
    if (!key::parse_group(rows->key(), candidate.tenant, candidate.name, group))
      return out;
    next = key::prefix_end(key::groups_of(candidate.tenant, candidate.name));
    if (needed(candidate) || try_keep(candidate)) {
      unused_since_.erase(candidate);
      continue;
    }
    auto since = unused_since_.try_emplace(candidate, now).first;
    if (now - since->second < grace_us)
      continue;
    unused_since_.erase(since);
    out.push_back(std::move(candidate));
  }
  position_ = rows->valid() ? next : std::string{};
  return out;
}

} // namespace queen::actors
