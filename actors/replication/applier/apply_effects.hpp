// One function per effect, which turns it into rows. An effect without a
// function does not compile.
//
// These functions are deterministic: the entry's stamp is the only clock, and
// ids come with the effects. They never reject an effect; if its queue was
// deleted while the entry was in flight, they skip it. An error is fatal.

#pragma once

#include "actors/replication/applier/tally_update.hpp"

namespace queen::actors {

/// Raises a row of removal_times.hpp to `pushed_at`.
result<void> record_removal(apply_batch& batch, const std::string& row_key,
                            domain::time_us pushed_at);

// apply_log.cpp
result<void> apply_effect(apply_context&, const domain::put_queue&);
result<void> apply_effect(apply_context&, const domain::ensure_partition&);
result<void> apply_effect(apply_context&, const domain::append&);
result<void> apply_effect(apply_context&, const domain::cancel_messages&);
/// See `applies_from::default_backoff`. The batch must have no unwritten queue.
result<void> give_queues_default_backoff(apply_context&);
/// Writes `last_old_queue_row`, under the same precondition.
result<void> record_old_queues(apply_batch& batch);

// apply_cursors.cpp
result<void> apply_effect(apply_context&, const domain::put_cursor&);
result<void> apply_effect(apply_context&, const domain::erase_cursor&);
result<void> apply_effect(apply_context&, const domain::end_lease&);
result<void> apply_effect(apply_context&, const domain::put_group&);
result<void> apply_effect(apply_context&, const domain::change_group&);
result<void> apply_effect(apply_context&, const domain::put_flow&);

// apply_kv.cpp
result<void> apply_effect(apply_context&, const domain::put_kv&);
result<void> apply_effect(apply_context&, const domain::erase_kv&);
result<void> apply_effect(apply_context&, const domain::watch_space&);
result<void> apply_effect(apply_context&, const domain::skip_versions&);

// apply_timers.cpp
result<void> apply_effect(apply_context&, const domain::put_timer&);
result<void> apply_effect(apply_context&, const domain::erase_timer&);
result<void> apply_effect(apply_context&,
                          const domain::file_timer_dead_letter&);

// apply_dead_letters.cpp
result<void> apply_effect(apply_context&, const domain::file_dead_letter&);
result<void> apply_effect(apply_context&, const domain::erase_dead_letters&);
/// Lists a new dead letter for retention. Call before its row is put.
result<void> list_dead_letter(apply_batch&, domain::queue_id,
                              const domain::dead_letter_row&);

// apply_history.cpp
result<void> apply_effect(apply_context&, const domain::put_outcome&);
result<void> apply_effect(apply_context&, const domain::expire_outcomes&);
result<void> apply_effect(apply_context&, const domain::raise_fence&);
result<void> apply_effect(apply_context&, const domain::put_trace&);

// apply_retention.cpp
result<void> apply_effect(apply_context&, const domain::trim_partition&);
result<void> apply_effect(apply_context&, const domain::end_rows&);

// apply_accounts.cpp
result<void> apply_effect(apply_context&, const domain::survey_queue&);

/// Starts the accounts that the queue's options need. A queue that `is_new` has
/// nothing to survey.
void open_accounts(apply_context&, const domain::queue_record&, bool is_new);
/// Call before the head's row reflects the append.
void account_append(apply_batch&, partition_head&, const domain::block_ptr&);
/// Call after the head's row reflects the trim.
void account_trim(apply_context&, partition_head&, uint64_t erased_bytes);
/// Whether the dead letter with this key counts towards its partition.
bool counts_dead_letter(const apply_batch&, domain::queue_id,
                        std::string_view row_key);
/// `change` is 1 or -1.
result<void> account_dead_letter(apply_context&, domain::queue_id,
                                 const domain::dead_letter_row&, int change);

// apply_tally.cpp
result<void> apply_effect(apply_context&, const domain::tally_queue&);

// apply_partition_removal.cpp
result<void> apply_effect(apply_context&, const domain::erase_partitions&);

// apply_queue_delete.cpp
result<void> apply_effect(apply_context&, const domain::erase_queue&);

/// The key of the marker that keeps requests which were prepared before a
/// queue's deletion from creating it again.
std::string deleted_queue_key(domain::queue_id queue);
/// Continues to erase a deleted queue's owner rows. `marker` is at their entry
/// in the expiry index, which names `due` and the row `from`. Returns how many
/// rows it examined, at most `limit`.
result<uint32_t> resume_owner_cleanup(pending_rows& rows,
                                      const persistence::cursor& marker,
                                      domain::time_us due,
                                      const std::string& from, uint32_t limit);

// apply_encryption.cpp
result<void> apply_effect(apply_context&, const domain::check_payload_key&);
result<void> apply_effect(apply_context&, const domain::encrypt_all&);
result<void> apply_effect(apply_context&, const domain::rewrite_values&);

// apply_cluster.cpp
result<void> apply_effect(apply_context&, const domain::name_cluster&);
result<void> apply_effect(apply_context&, const domain::record_clock_lag&);

} // namespace queen::actors
