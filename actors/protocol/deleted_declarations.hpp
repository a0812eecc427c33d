// A program declares its schedules and flow policies once, and does not notice
// when they are deleted with their queue. The entry that deletes the queue
// therefore marks them for the diagnostic rules. A mark is stored like an audit
// event, for a day.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace queen::actors {

/// Reserved: clients cannot use this namespace.
inline constexpr std::string_view deleted_declarations_namespace = "!deleted";

/// What was deleted with a queue, and has not been declared again.
struct deleted_declarations {
  std::string queue;
  domain::time_us deleted_at = 0;
  std::vector<std::string> schedules = {};   // their timer keys
  std::vector<std::string> flow_groups = {}; // only if the queue exists again
  bool is_partial = false; // the deletion could not examine every row
};

struct deleted_declaration_list {
  std::vector<deleted_declarations> queues;
  bool complete = true; // false if the row limit was reached
};

/// The marks to write with the deletion of the queue.
std::vector<domain::kv_op>
mark_deleted_declarations(const persistence::store& store,
                          const domain::queue_record& queue);

deleted_declaration_list
read_deleted_declarations(const persistence::store& store, domain::time_us now,
                          const domain::uuid& tenant);

} // namespace queen::actors
