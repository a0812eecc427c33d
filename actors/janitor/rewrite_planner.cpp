#include "actors/janitor/rewrite_planner.hpp"

#include "actors/domain/outcomes.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"

namespace queen::actors {

using namespace domain;

std::optional<rewrite_values> rewrite_planner::next_slice() {
  using persistence::payload_key;
  auto progress = stored_rewrite_progress(store_);
  if (!progress)
    return std::nullopt;
  // This leader may have the keys that an earlier one lacked.
  if (std::exchange(is_first_slice_, false) && progress->unreadable > 0) {
    progress->next.clear();
    progress->done = false;
    progress->unreadable = 0;
  }
  if (progress->done)
    return std::nullopt;
  // If the key has changed since `progress` was read, apply ignores the latter.
  const auto active =
    payload_key::named_key(stored_key_proof(store_).value_or(""));
  std::vector<rewritten_value> values;
  const auto table = key::kv_of({}, {}).substr(0, 1);
  const auto rows = scan_prefix(store_, table, progress->next);
  for (size_t examined = 0, bytes = 0;
       rows->valid() && examined < rows_max_ && values.size() < values_max;
       ++examined, rows->next()) {
    constexpr size_t overhead_bytes = 64; // of the ciphertext and the encoding
    bytes += rows->key().size() + rows->value().size() + overhead_bytes;
    if (bytes > bytes_max && examined > 0)
      break;
    auto row = stored_row<kv_row>(rows->value());
    if (payload_key::named_key(row.value) == active ||
        !is_encrypted_row(rows->key()))
      continue;
    if (decrypt_value(row.value, store_.payload_key))
      values.push_back({std::string{rows->key()}, row.version,
                        slice::own(std::move(row.value))});
    else
      ++progress->unreadable;
  }
  progress->rewritten += values.size();
  progress->done = !rows->valid();
  progress->next = progress->done ? std::string_view{} : rows->key();
  if (progress->done && progress->unreadable == 0)
    progress->old_keys.clear();
  return rewrite_values{std::move(values), std::move(*progress)};
}

bool rewrite_planner::finds_expired_outcomes(time_us now) {
  const auto range = outcomes::range_of(now);
  if (std::exchange(checked_range_, range) == range ||
      range <= outcomes::ranges_kept)
    return false;
  const auto oldest = key::outcomes_of(0);
  const auto rows =
    store_.scan(oldest, key::outcomes_of(range - outcomes::ranges_kept));
  rows->seek(oldest);
  return rows->valid();
}

} // namespace queen::actors
