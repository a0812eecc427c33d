#include "actors/diagnostics/rules/outbox_facts.hpp"

#include "actors/diagnostics/rules/stored_json.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"

#include <algorithm>

namespace queen::actors::diagnostics {

using namespace domain;

static outbox_facts parse_relay_status(std::string_view name,
                                       const kv_row& status, time_us now) {
  outbox_facts out{std::string{name}};
  out.status_age_us = std::max<int64_t>(0, now - status.updated_at);
  if (const auto seconds = number_field(status, {"oldestAgeSeconds"}))
    out.oldest_row_age_us = static_cast<int64_t>(*seconds * 1e6);
  out.rejected_rows =
    static_cast<uint64_t>(number_field(status, {"rejectedRows"}).value_or(0));
  out.last_error = text_field(status, {"lastError", "message"});
  out.held_queue = text_field(status, {"heldQueues", "0", "queue"});
  out.held_reason = text_field(status, {"heldQueues", "0", "reason"});
  out.unseen_database = text_field(status, {"unseenRows", "database"});
  return out;
}

outbox_list read_outboxes(const persistence::store& store, time_us now,
                          const uuid& tenant) {
  constexpr size_t keys_max = 4'000;
  constexpr std::string_view suffix = "/status";
  outbox_list out;
  const auto prefix = key::kv_of(tenant, "queen-outbox");
  const auto rows = scan_prefix(store, prefix);
  for (size_t keys = 0; rows->valid() && keys < keys_max;
       ++keys, rows->next()) {
    auto name = rows->key().substr(prefix.size());
    if (!name.ends_with(suffix))
      continue;
    name.remove_suffix(suffix.size());
    auto status = stored_row<kv_row>(rows->value());
    if (!is_live(status, now))
      continue;
    if (decrypt_value(status.value, store.payload_key) &&
        number_field(status, {"format"}) == 1)
      out.outboxes.push_back(parse_relay_status(name, status, now));
    else
      out.complete = false;
  }
  out.complete = out.complete && !rows->valid();
  return out;
}

} // namespace queen::actors::diagnostics
