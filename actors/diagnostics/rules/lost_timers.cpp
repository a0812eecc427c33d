#include "actors/diagnostics/rules/lost_timers.hpp"

#include "actors/diagnostics/rules/stored_json.hpp"
#include "actors/domain/message_state.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/query/queue_view.hpp"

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
  // A queued run that is due has no such timer, but a message.
  if (status == "queued")
    return {"start:" + run};
  if (status != "running")
    return {};
  auto keys = members_with(record, {"pending"}, "until");
  for (auto& name : keys)
    name.insert(0, uid + ":");
  return keys;
}

/// Also true if the queue has too many dead letters to tell.
bool may_have_dead_letter(const persistence::store& store, queue_id queue,
                          const std::string& run) {
  constexpr size_t dead_letters_max = 100;
  const auto prefix = key::dead_letters_of(queue);
  size_t visited = 0;
  for (const auto rows = scan_prefix(store, prefix); rows->valid();
       rows->next())
    if (++visited > dead_letters_max ||
        stored_row<dead_letter_row>(rows->value()).partition_name == run)
      return true;
  return false;
}

bool is_child_lost(const persistence::store& store, const uuid& tenant,
                   const std::string& queue_name, const std::string& run) {
  const auto record_key = key::kv(tenant, queue_name, run);
  const auto stored = read_row<kv_row>(store, record_key);
  // Early signals leave an unstarted record, which has an expiry.
  if (auto record = stored;
      record && (record->expires_at == 0 ||
                 !decrypt_value(record->value, store.payload_key) ||
                 text_field(*record, {"status"}) != "unstarted"))
    return false;
  if (const auto queue = queries::queue_named(store, tenant, queue_name);
      queue && (has_unhandled_message(store, queue->id, run) ||
                may_have_dead_letter(store, queue->id, run)))
    return false;
  return read_row<kv_row>(store, record_key) == stored;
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

std::string find_lost_child(const persistence::store& store,
                            const queue_record& queue, const std::string& run,
                            const kv_row& stored) {
  auto record = stored;
  if (!decrypt_value(record.value, store.payload_key))
    return "";
  const auto id_prefix = text_field(record, {"uid"}) + ":";
  for (const auto& op : members_with(record, {"pending"}, "child")) {
    const auto child_queue =
      "wf." + text_field(record, {"pending", op, "child"});
    if (!is_child_lost(store, queue.tenant, child_queue, id_prefix + op))
      continue;
    // The child's record can expire while its result waits for the parent.
    const bool still_waits =
      !has_unhandled_message(store, queue.id, run) &&
      read_row<kv_row>(store, key::kv(queue.tenant, queue.name, run)) == stored;
    return still_waits ? op : "";
  }
  return "";
}

} // namespace queen::actors::diagnostics
