// The leader's view of one partition: its dedup window, its newest messages,
// and which messages are deliverable. It changes only when an entry is applied.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/domain/participants.hpp"
#include "actors/domain/vote.hpp"
#include "actors/partition/batch.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/partition/dedup_index.hpp"
#include "actors/partition/partly_read_blocks.hpp"
#include "actors/runtime/inspection_fields.hpp"

#include <boost/circular_buffer.hpp>

#include <span>
#include <vector>

namespace queen::actors {

struct partition_subject {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  std::string queue_name, name;
  bool stored = false;
  bool ids_may_change = true; // until it is stored
};

class partition_state {
public:
  /// `stored` must outlive this object. It is trusted up to the last entry
  /// passed to `applied`.
  partition_state(partition_subject subject, const block_reader& stored,
                  std::shared_ptr<tail_budget> tails);
  ~partition_state();
  partition_state(const partition_state&) = delete;

  /// Spares the read of a row that the caller has just read.
  void set_row(domain::partition_row current) { row_ = std::move(current); }

  // -- pushes -----------------------------------------------------------------

  /// The hashes of the ids that the request must reserve until it is applied.
  /// Generated ids need none, because no other request can know them yet.
  static key_hashes ids_to_reserve(const domain::transaction& request,
                                   const item_list& items);

  /// Whether the dedup window is loaded, or not needed because the request has
  /// only generated ids.
  bool knows_ids_for(const domain::transaction& request, const item_list& items,
                     const domain::queue_options& options) const;
  /// Loads the next slice of the window, at about the cost of `rows_max`
  /// single-message rows. Returns true when the window is complete.
  bool load_dedup_window(uint32_t window_seconds, domain::time_us now,
                         uint32_t rows_max);
  /// Forgets the ids that have left the window at `now`. No later call of
  /// `prepare_pushes` may have an earlier time.
  void advance_dedup_window(domain::time_us now);

  struct push_decision {
    domain::abort_reason reason = domain::abort_reason::none;
    std::string error;
    std::optional<uint32_t> failed_item; // the operation that caused the abort
    std::vector<push_outcome> pushes;    // parallel to `items`
    std::vector<domain::effect> effects;
  };
  /// Requires `knows_ids_for`.
  push_decision prepare_pushes(const domain::transaction& request,
                               const item_list& items,
                               const domain::queue_options& options,
                               domain::time_us now);

  void applied(const applied_entry& entry);
  /// Messages whose ids are in memory.
  size_t ids_known() const { return index_.size(); }
  /// Whether the dedup window is so expensive to load again that the actor
  /// should stay, although it was not used recently.
  bool resists_eviction() const;

  /// Records the append of a proposed entry, so that a lease can read its
  /// messages before it is applied. No other append may be in flight. Returns
  /// null if the entry cannot be planned.
  domain::block_ptr plan(std::span<const domain::effect> own_effects,
                         domain::time_us stamp);

  // -- reads ------------------------------------------------------------------

  /// The deliverable messages.
  batch_read read(const batch_request& request);
  /// The blocks that `read` would fetch from the store, if the request is part
  /// of a backlog: more messages follow it, and none of it is in memory.
  std::optional<block_range> backlog_range(const batch_request& request);

  domain::partition_id id() const { return subject_.partition; }
  /// Empty once the store has the name.
  std::string unstored_name() const {
    return subject_.stored ? std::string{} : subject_.name;
  }
  domain::offset_t next() { return row().next; }
  /// Its offsets and memory use, for inspection.
  void show(inspection_fields& out) const;

private:
  struct original {
    domain::offset_t offset;
    domain::uuid message_id;
  };
  domain::partition_row& row();
  std::optional<original> find(std::string_view transaction_id,
                               domain::time_us since) const;
  domain::block_ptr holding(domain::offset_t offset) const;
  void grow_tail(const domain::block_ptr& block);
  void shrink_tail(size_t blocks_min, size_t bytes_max,
                   domain::offset_t before = UINT64_MAX);
  void note_read(domain::offset_t from);
  bool tail_holds(domain::offset_t offset) const {
    return !tail_.empty() && offset >= tail_.front()->first();
  }
  void read_stored(const block_range& range, const batch_request& request,
                   std::vector<domain::block_ptr>& out);
  domain::offset_t deliverable_end(const batch_request& request,
                                   domain::offset_t from,
                                   domain::time_us& retry_at);

  partition_subject subject_;
  const block_reader& stored_;
  std::shared_ptr<tail_budget> tails_;
  // Read on first use. A push with generated ids never needs it, because its
  // applied entry carries all fields.
  std::optional<domain::partition_row> row_;
  // The newest blocks without a gap, up to row_.next.
  boost::circular_buffer<domain::block_ptr> tail_;
  size_t tail_bytes_ = 0;
  std::optional<domain::offset_t> read_from_; // of the last read
  bool rereads_ = false; // a read went backwards: several groups are reading
  domain::block_ptr planned_; // begins at row_.next
  partly_read_blocks partly_read_;
  dedup_index index_;
  bool indexes_ = false;         // new appends are indexed
  uint32_t indexed_seconds_ = 0; // the window that the index covers
};

} // namespace queen::actors
