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

/// Empty if the key is absent or cannot be decrypted.
std::string stored_text(const persistence::store& store, const uuid& tenant,
                        const std::string& ns, const std::string& name,
                        const field_path& path) {
  auto row = read_row<kv_row>(store, key::kv(tenant, ns, name));
  return row && decrypt_value(row->value, store.payload_key)
           ? text_field(*row, path)
           : "";
}

/// A message that must have been pushed, because it commits with a key or a
/// timer's deletion that is visible.
std::string expected_message(const persistence::store& store,
                             const queue_record& queue, const std::string& run,
                             const kv_row& record) {
  const auto status = text_field(record, {"status"});
  if (status != "running" && status != "blocked")
    return "";
  const bool is_draining = is_set(record, {"cancelling"});
  if (const auto hint =
        stored_text(store, queue.tenant, queue.name + ".cancel", run, {});
      hint == "terminate" ||
      (hint == "cancel" && !is_draining && !is_set(record, {"cancelled"})))
    return "its " + hint + " message";
  if (status == "blocked" || is_draining)
    return "";
  const auto prefix = text_field(record, {"uid"}) + ":";
  // Code that has failed starts no function while it waits for its children.
  // Those are either cancelled or marked as not cancellable.
  bool has_ready_function = false;
  bool has_other_work =
    is_set(record, {"parked"}) ||
    !members_with(record, {"pending"}, "cancellable").empty();
  for (const auto& op : members_with(record, {"pending"}, "since")) {
    const auto has = [&](const char* field) {
      return is_set(record, {"pending", op, field});
    };
    if (has("task") || has("cancelled")) {
      has_other_work = true;
      if (has("task") &&
          !store.get(key::timer(queue.tenant, queue.name, prefix + op)))
        return "the result or the watchdog of " + op;
    } else if (has("child")) {
      const auto child_status =
        stored_text(store, queue.tenant,
                    "wf." + text_field(record, {"pending", op, "child"}),
                    prefix + op, {"status"});
      if (child_status == "completed" || child_status == "failed" ||
          child_status == "cancelled")
        return "the result of " + op;
    } else if (op.starts_with("run:") && !has("until")) {
      has_ready_function = true;
    }
  }
  return has_ready_function && !has_other_work ? "its continue message" : "";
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

std::string find_lost_message(const persistence::store& store,
                              const queue_record& queue, const std::string& run,
                              const kv_row& stored) {
  auto record = stored;
  if (!decrypt_value(record.value, store.payload_key))
    return "";
  // These reads share no snapshot, so they follow a message's life: it waits,
  // and then its turn changes the record, a hint or a timer.
  auto message = expected_message(store, queue, run, record);
  const bool is_lost =
    !message.empty() && !has_unhandled_message(store, queue.id, run) &&
    expected_message(store, queue, run, record) == message &&
    read_row<kv_row>(store, key::kv(queue.tenant, queue.name, run)) == stored;
  return is_lost ? message : "";
}

} // namespace queen::actors::diagnostics
