#include "actors/node/backup/restore_outlook.hpp"

#include "actors/domain/lock_namespace.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace queen::actors {

static std::string tenant_suffix(const domain::uuid& tenant) {
  return tenant == domain::default_tenant() ? ""
                                            : " of tenant " + to_string(tenant);
}

result<void> restore_outlook::add(const persistence::store& store,
                                  domain::time_us restored_moment,
                                  domain::time_us now) {
  encrypts_all_ = encrypts_all_ && stored_rewrite_progress(store);
  // A table's prefix is the first byte of its keys.
  const auto queues = std::string{domain::key::queue({}, {})}.substr(0, 1);
  for (auto rows = domain::scan_prefix(store, queues); rows->valid();
       rows->next()) {
    const auto queue = domain::stored_row<domain::queue_record>(rows->value());
    if (retention_of(queue.options).shortest_age() != 0)
      ++queues_with_retention_;
    add_dedup_window(store, queue, restored_moment);
  }
  const std::string due_now{domain::key::timer_due(now, {}, {}, {})};
  for (auto rows = domain::scan_prefix(store, due_now.substr(0, 1));
       rows->valid() && rows->key() < due_now; rows->next())
    ++overdue_timers_;
  count_expiring_keys(store, restored_moment, now);
  return stored_key_proof(store) ? count_key_usage(store, usage_)
                                 : result<void>{};
}

// A push that was dropped as a duplicate leaves no record, so no history shows
// which of these ids a step needs.
void restore_outlook::add_dedup_window(const persistence::store& store,
                                       const domain::queue_record& queue,
                                       domain::time_us restored_moment) {
  const auto seconds = queue.options.dedup_window_seconds;
  if (seconds == 0)
    return;
  const auto window_start = restored_moment - int64_t{seconds} * 1'000'000;
  for (auto rows =
         domain::scan_prefix(store, domain::key::partitions_of(queue.id));
       rows->valid(); rows->next())
    if (domain::stored_row<domain::partition_row>(rows->value()).last_at >
        window_start) {
      dedup_windows_.push_back(fmt::format(
        "dedup window of queue {}{}: {} s, with ids from {} on", queue.name,
        tenant_suffix(queue.tenant), seconds, domain::to_iso(window_start)));
      return;
    }
}

void restore_outlook::count_expiring_keys(const persistence::store& store,
                                          domain::time_us restored_moment,
                                          domain::time_us now) {
  const auto table = domain::key::kv_of({}, {}).substr(0, 1);
  for (auto rows = domain::scan_prefix(store, table); rows->valid();
       rows->next()) {
    const auto expiry =
      domain::stored_row<domain::kv_row>(rows->value()).expires_at;
    if (expiry <= restored_moment) // or it has no TTL
      continue;
    domain::uuid tenant;
    std::string ns, key;
    domain::require_key(domain::key::parse_kv(rows->key(), tenant, ns, key));
    if (ns.starts_with('!') || ns == lock_space) // the broker's own rows
      continue;
    auto& keys = expiring_[{tenant, ns}];
    if (expiry <= now) {
      ++keys.expired;
    } else {
      ++keys.remaining;
      keys.next_expiry = std::min(keys.next_expiry, expiry);
    }
  }
}

// The log records no reads, so no history shows which of them a step needs.
void restore_outlook::describe_expiring_keys(
  std::vector<std::string>& out) const {
  for (const auto& [name, keys] : expiring_) {
    const auto& [tenant, ns] = name;
    auto& line = out.emplace_back(fmt::format(
      "keys with a TTL in namespace {}{}: {} expired since the restored moment",
      ns, tenant_suffix(tenant), keys.expired));
    if (keys.remaining != 0)
      line += fmt::format(", and {} will expire from {} on", keys.remaining,
                          domain::to_iso(keys.next_expiry));
  }
  if (!expiring_.empty())
    out.emplace_back(
      "a repeated step acts differently if a key that it reads has expired; "
      "before you start workers, copy the keys that they need from a fork "
      "(docs/restore.md, step 4)");
}

std::vector<std::string> restore_outlook::notices() const {
  std::vector<std::string> keys, out;
  keys.reserve(usage_.keys.size() + 1);
  for (const auto& [id, counts] : usage_.keys)
    keys.push_back(persistence::key_id_text(id));
  if (usage_.unidentified.any())
    keys.emplace_back("the key from before format level 7");
  if (!keys.empty())
    out.push_back(
      fmt::format("the data needs these encryption keys in "
                  "QUEEN_ENCRYPTION_KEY or QUEEN_ENCRYPTION_KEY_ACCEPTED: {}",
                  fmt::join(keys, ", ")));
  if (!encrypts_all_)
    out.emplace_back(
      "encryption of all data is off at the restored moment. If it was enabled "
      "later, run `queenctl encryption enable` before clients connect");
  else // A purge is not in the log, so the replay has not repeated it.
    out.emplace_back(
      "the restored files may hold earlier plaintext, even if it had been "
      "purged. Run `queenctl encryption status` against every member until it "
      "succeeds; bases and backups from before that may hold it too");
  if (queues_with_retention_ != 0)
    out.push_back(
      fmt::format("queues with retention: {}. The node deletes their expired "
                  "messages when it starts, unless QUEEN_RETENTION_HOLD=true",
                  queues_with_retention_));
  else
    out.emplace_back(
      "a later queue may delete messages by age. If you will resubmit lost "
      "messages, start the nodes with QUEEN_RETENTION_HOLD=true");
  describe_expiring_keys(out);
  out.insert(out.end(), dedup_windows_.begin(), dedup_windows_.end());
  if (!dedup_windows_.empty())
    out.emplace_back(
      "these ids expire during the restore, so a repeated step may store a "
      "push that was dropped as a duplicate; if steps rely on a window, raise "
      "it before you start workers (docs/restore.md, step 4)");
  if (overdue_timers_ != 0)
    out.push_back(fmt::format(
      "overdue timers: {}. They fire when the node starts, even if they were "
      "cancelled after the restored moment, unless QUEEN_TIMER_HOLD=true "
      "(docs/restore.md, step 5)",
      overdue_timers_));
  return out;
}

} // namespace queen::actors
