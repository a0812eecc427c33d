#include "actors/diagnostics/rules/lost_timers.hpp"

#include "actors/diagnostics/rules/stored_json.hpp"
#include "actors/domain/message_state.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"

namespace queen::actors::diagnostics {

using namespace domain;

namespace {

bool has_unhandled_message(const persistence::store& store, queue_id queue,
                           const std::string& run) {
  const auto partition =
    read_row<uint64_t>(store, key::partition_by_name(queue, run));
  if (!partition)
    return false;
  const auto cursor =
    read_row<cursor_record>(store, key::cursor(queue, "workflow", *partition));
  const auto row =
    read_row<partition_row>(store, key::partition(queue, *partition));
  return row && first_pending(*row, cursor ? cursor->cursor : 0) < row->next;
}

std::vector<std::string> expected_timers(const kv_row& record,
                                         const std::string& run) {
  const auto status = text_field(record, {"status"});
  const auto uid = text_field(record, {"uid"});
  // A run that is queued for a retry has no such timer, but a message.
  if (status == "queued" && !uid.empty())
    return {"start:" + run};
  if (status != "running")
    return {};
  auto keys = members_with(record, {"pending"}, "until");
  for (auto& name : keys)
    name.insert(0, uid + ":");
  return keys;
}

} // namespace

bool has_lost_timer(const persistence::store& store, const queue_record& queue,
                    const std::string& run, const kv_row& stored) {
  const auto record_key = key::kv(queue.tenant, queue.name, run);
  auto record = stored;
  if (!decrypt_value(record.value, store.payload_key))
    return false;
  for (const auto& name : expected_timers(record, run)) {
    const auto timer_key = key::timer(queue.tenant, queue.name, name);
    // These reads share no snapshot, so they follow a timer's life: it becomes
    // a message, whose turn changes the record or sets the timer again.
    if (!store.get(timer_key))
      return !has_unhandled_message(store, queue.id, run) &&
             !store.get(timer_key) &&
             read_row<kv_row>(store, record_key) == stored;
  }
  return false;
}

} // namespace queen::actors::diagnostics
