// Interprets the records and journals of workflow runs, as
// docs/api/workflows.md defines them. Pure.

#pragma once

#include "net/ctl/output.hpp"

namespace queen::ctl {

inline constexpr size_t run_id_bytes_max = 200;

/// The workflow whose queue or record namespace has this name, or "".
std::string workflow_of(std::string_view resource);

bool is_known_format(std::string_view format);
bool has_ended(const json_value& record);
/// Why the run cannot continue from its failed function, or "".
std::string retry_obstacle(const json_value& record);

/// A row of a list of runs. `record` is JSON null if the run has none.
json_value summarize_run(std::string_view workflow, std::string_view id,
                         const json_value& record,
                         json::AllocatorType& allocator);
/// One row for each open operation.
json_value describe_pending(const json_value& record,
                            json::AllocatorType& allocator);
/// A journal entry as a row of the timeline.
json_value describe_entry(const json_value& entry,
                          json::AllocatorType& allocator);

/// One row for each failed attempt that a journal entry or a pending operation
/// has kept.
void append_attempts(json_value& rows, std::string_view operation,
                     const json_value& holder, json::AllocatorType& allocator);

/// The columns of `summarize_run`.
columns run_columns();

} // namespace queen::ctl
