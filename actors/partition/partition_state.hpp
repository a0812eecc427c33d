// One partition as its leader judges it: the dedup window, who has reserved
// which pushed ids, the newest messages in memory, and which of them may be
// delivered yet. Grows only when an entry has applied.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/domain/vote.hpp"
#include "actors/group/shown.hpp"
#include "actors/partition/batch.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/partition/dedup_index.hpp"

#include <atomic>
#include <deque>

namespace queen::actors {

struct partition_subject {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  std::string queue_name, name;
  bool stored = false;
};

/// What the newest messages of all loaded partitions take in memory, together.
struct tail_budget {
  size_t bytes_max = 128 << 20;
  // Of one partition; the second when all together have too much.
  size_t each_max = 1 << 20, each_max_crowded = 16 << 10;
  // Of messages that nobody is expected to read: a push may be repeated.
  size_t each_max_unread = 4 << 10;
  std::atomic<size_t> bytes{0};
  /// And the ids of their dedup windows.
  id_budget ids;
};

class partition_state {
public:
  /// `stored` must outlive it; what it says counts up to what has been heard
  /// of through `applied`.
  partition_state(partition_subject subject, const block_reader& stored,
                  std::shared_ptr<tail_budget> tails);
  ~partition_state();
  partition_state(const partition_state&) = delete;

  // -- pushes -----------------------------------------------------------------

  /// The ids that the call must have for itself until it has applied. None of
  /// them can be a minted one: nobody else knows it before the answer.
  static std::vector<uint64_t> reserves(const domain::transaction& call,
                                        const std::vector<uint32_t>& items);

  /// Whether the ids of the dedup window are in memory, or not needed: the call
  /// names none.
  bool knows_ids_for(const domain::transaction& call,
                     const std::vector<uint32_t>& items,
                     const domain::queue_options& options) const;
  /// Reads some of them from the store, as many as `rows_max` rows with one
  /// message each cost; true when it has them all.
  bool look_back(uint32_t window_seconds, domain::time_us now,
                 uint32_t rows_max);

  struct verdict {
    domain::refusal reason = domain::refusal::none;
    std::string error;
    std::vector<push_outcome> pushes; // parallel to `items`
    std::vector<domain::effect> effects;
  };
  /// Wants what `knows_ids_for` says.
  verdict judge(const domain::transaction& call,
                const std::vector<uint32_t>& items,
                const domain::queue_options& options, domain::time_us now);

  void applied(const applied_entry& entry);
  /// Messages whose ids are in memory.
  size_t ids_known() const { return index_.size(); }
  size_t ids_bytes() const { return index_.bytes(); }

  /// The entry is on its way and its append will be the next one: nothing else
  /// may be on its way here. Until it has applied, who may lease its messages
  /// behind it can read them. Null when there is nothing to plan with.
  domain::block_ptr plan(const domain::log_entry& entry);

  // -- reads ------------------------------------------------------------------

  /// What may be delivered; `token` is the caller's.
  batch_read read(const batch_wanted& what);

  domain::partition_id id() const { return me_.partition; }
  domain::offset_t next() { return row().next; }
  /// Its offsets, and what of it is in memory.
  void show(shown& out) const;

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
  void read_stored(domain::offset_t from, const block_reader::visitor& take);
  domain::offset_t deliverable_end(const batch_wanted& what,
                                   domain::offset_t from,
                                   domain::time_us& again_at);

  partition_subject me_;
  const block_reader& stored_;
  std::shared_ptr<tail_budget> tails_;
  // Read when it is first needed: a push that names no ids does without, and
  // its entry tells all of it.
  std::optional<domain::partition_row> row_;
  // The newest blocks without a gap, up to row_.next.
  std::deque<domain::block_ptr> tail_;
  size_t tail_bytes_ = 0;
  std::optional<domain::offset_t> read_from_; // last time
  bool rereads_ = false;      // a read went back: there are several groups
  domain::block_ptr planned_; // begins at row_.next
  // Stored blocks that were read and not to their end: a block may hold many
  // batches, and each group is somewhere else.
  std::deque<domain::block_ptr> begun_;
  dedup_index index_;
  bool indexes_ = false;             // what comes, since an id was named
  uint32_t looked_back_seconds_ = 0; // that the index covers
};

} // namespace queen::actors
