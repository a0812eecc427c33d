#include "actors/node/backup/restore_outlook.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace queen::actors {

result<void> restore_outlook::add(const persistence::store& store,
                                  domain::time_us now) {
  encrypts_all_ = encrypts_all_ && stored_rewrite_progress(store);
  // A table's prefix is the first byte of its keys.
  const auto queues = std::string{domain::key::queue({}, {})}.substr(0, 1);
  for (auto rows = domain::scan_prefix(store, queues); rows->valid();
       rows->next())
    if (retention_of(
          domain::stored_row<domain::queue_record>(rows->value()).options)
          .shortest_age() != 0)
      ++queues_with_retention_;
  const std::string due_now{domain::key::timer_due(now, {}, {}, {})};
  for (auto rows = domain::scan_prefix(store, due_now.substr(0, 1));
       rows->valid() && rows->key() < due_now; rows->next())
    ++overdue_timers_;
  return stored_key_proof(store) ? count_key_usage(store, usage_)
                                 : result<void>{};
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
  if (queues_with_retention_ != 0)
    out.push_back(
      fmt::format("queues with retention: {}. The node deletes their expired "
                  "messages when it starts, unless QUEEN_RETENTION_HOLD=true",
                  queues_with_retention_));
  if (overdue_timers_ != 0)
    out.push_back(fmt::format(
      "overdue timers: {}. They fire when the node starts, even if they were "
      "cancelled after the restored moment, unless QUEEN_TIMER_HOLD=true "
      "(docs/restore.md, step 5)",
      overdue_timers_));
  return out;
}

} // namespace queen::actors
