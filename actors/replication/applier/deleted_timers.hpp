// Erases the timers of a deleted queue. Their rows are one range, but their
// entries in the due index are scattered among those of other queues. If there
// are many, a marker in the expiry index has them erased in slices. Until then
// an index entry can be stale: its timer is gone, or is due at another time.

#pragma once

#include "actors/replication/applier/apply_batch.hpp"

namespace queen::actors::deleted_timers {

/// `written`: see `pending_rows::erase_prefix`.
void erase(apply_context& context, const domain::erase_queue& effect,
           bool written);

/// Whether a marker that names this row belongs to `resume`.
bool is_marker(std::string_view row_key);

/// Examines at most `limit` index entries, and returns their number. `marker`
/// names the timers' `prefix`, and its value is the next index key.
result<uint32_t> resume(apply_context& context, std::string_view marker,
                        std::string_view prefix, uint32_t limit);

} // namespace queen::actors::deleted_timers
