#include "actors/protocol/deleted_declarations.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"

#include <algorithm>
#include <map>

namespace queen::actors {

using namespace domain;

namespace {

// A mark's key is <kind><length of the queue's name>/<queue><name>.
enum class mark_kind : char { schedule = 's', flow = 'f', partial = 'p' };

constexpr int64_t mark_ttl_seconds = 86'400;
constexpr size_t marks_per_deletion_max = 100;
constexpr size_t scanned_rows_max = 1024;
constexpr size_t scanned_bytes_max = size_t{4} << 20;
constexpr size_t read_marks_max = 4'000;

kv_op new_mark(mark_kind kind, const std::string& queue,
               std::string_view name) {
  kv_op mark;
  mark.kind = kv_op_kind::put;
  mark.ns = deleted_declarations_namespace;
  mark.key = std::string(1, static_cast<char>(kind))
               .append(std::to_string(queue.size()))
               .append("/")
               .append(queue)
               .append(name);
  mark.value = slice::own("true");
  mark.ttl_seconds = mark_ttl_seconds;
  return mark;
}

// A corrupt timer must not prevent the deletion of its queue.
bool may_recur(std::string_view timer) {
  try {
    return stored_row<timer_record>(timer).runs.has_value();
  } catch (const persistence::read_failure&) {
    return true;
  }
}

bool is_still_missing(const persistence::store& store, const uuid& tenant,
                      mark_kind kind, const std::string& queue,
                      const std::string& name) {
  if (kind == mark_kind::schedule) {
    const auto timer =
      read_row<timer_record>(store, key::timer(tenant, queue, name));
    return !timer || !timer->runs;
  }
  if (kind == mark_kind::flow) {
    const auto record =
      read_row<queue_record>(store, key::queue(tenant, queue));
    return record && !store.get(key::flow(record->id, name));
  }
  return true;
}

} // namespace

std::vector<kv_op> mark_deleted_declarations(const persistence::store& store,
                                             const queue_record& queue) {
  std::vector<kv_op> marks;
  size_t count = 0, bytes = 0;
  // Returns whether it has examined every row.
  auto scan = [&](mark_kind kind, const std::string& prefix) {
    for (auto rows = scan_prefix(store, prefix); rows->valid(); rows->next()) {
      if (count++ == scanned_rows_max || bytes > scanned_bytes_max ||
          marks.size() == marks_per_deletion_max)
        return false;
      bytes += rows->value().size();
      if (kind == mark_kind::schedule && !may_recur(rows->value()))
        continue;
      marks.push_back(
        new_mark(kind, queue.name, rows->key().substr(prefix.size())));
    }
    return true;
  };
  // The schedules of a workflow have records of their own, and their own rule.
  const bool is_complete =
    scan(mark_kind::flow, key::flows_of(queue.id)) &&
    (queue.name.starts_with("wf.") ||
     scan(mark_kind::schedule, key::timers_of(queue.tenant, queue.name)));
  if (!is_complete)
    marks.push_back(new_mark(mark_kind::partial, queue.name, ""));
  return marks;
}

deleted_declaration_list
read_deleted_declarations(const persistence::store& store, time_us now,
                          const uuid& tenant) {
  std::map<std::string, deleted_declarations> by_queue;
  const auto prefix =
    key::kv_of(events::storage_tenant(tenant), deleted_declarations_namespace);
  const auto rows = scan_prefix(store, prefix);
  for (size_t count = 0; rows->valid() && count < read_marks_max;
       ++count, rows->next()) {
    const auto row = stored_row<kv_row>(rows->value());
    const std::string mark{rows->key().substr(prefix.size())};
    const auto kind = static_cast<mark_kind>(mark.at(0));
    const auto names = mark.substr(mark.find('/') + 1);
    const auto queue = names.substr(0, std::stoul(mark.substr(1)));
    const auto name = names.substr(queue.size());
    if (row.expires_at <= now ||
        !is_still_missing(store, tenant, kind, queue, name))
      continue;
    auto& deleted = by_queue[queue];
    deleted.queue = queue;
    deleted.deleted_at = std::max(deleted.deleted_at, row.updated_at);
    if (kind == mark_kind::schedule)
      deleted.schedules.push_back(name);
    else if (kind == mark_kind::flow)
      deleted.flow_groups.push_back(name);
    else
      deleted.is_partial = true;
  }
  deleted_declaration_list out;
  out.complete = !rows->valid();
  for (auto& [queue, deleted] : by_queue)
    out.queues.push_back(std::move(deleted));
  return out;
}

} // namespace queen::actors
