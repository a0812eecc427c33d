// The cursor and lease of one (partition, consumer group). Validates acks,
// claims and extensions against committed state and returns results and
// effects. The state changes only when an entry is applied.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/participants.hpp"
#include "actors/domain/replies.hpp"
#include "actors/lease/ack_order.hpp"

#include <map>
#include <memory>

namespace queen::actors {

/// The error is stored in the cursor row, which is rewritten with every batch.
inline constexpr size_t error_bytes_max = 512;

/// Finds the partition's messages by transaction id.
class message_lookup {
public:
  virtual ~message_lookup() = default;
  /// The offset of the oldest message with this id in [from, to).
  virtual std::optional<domain::offset_t>
  find_first(std::string_view transaction_id, domain::offset_t from,
             domain::offset_t to) = 0;
  /// The offset of the newest one.
  virtual std::optional<domain::offset_t>
  find_last(std::string_view transaction_id, domain::offset_t from,
            domain::offset_t to) = 0;
  /// The oldest offset at which a completed message is still recognized: within
  /// the dedup window, and at least 900 s.
  virtual domain::offset_t recognised_from() = 0;
  virtual domain::offset_t next() = 0; // one past the newest
  /// How many of the messages in [from, to) are the group's. Its filter may
  /// have skipped some.
  virtual uint64_t count(domain::offset_t from, domain::offset_t to) = 0;
  /// The other group that holds this partition under a live lease of this id.
  virtual std::optional<std::string> other_holder(std::string_view lease) = 0;
};

struct lease_subject {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  std::string group;
};

/// A request may require hundreds of leases across as many partitions. Returns
/// a copy whose list is sorted for `requires_lease`, or null if the list is
/// short enough to scan.
std::shared_ptr<const domain::transaction>
with_sorted_leases(const domain::transaction& request);
bool requires_lease(const domain::transaction& request, const domain::uuid& id);

class lease_state {
public:
  /// A lease that another leader may have granted blocks claims for
  /// `clock_skew_us` beyond its expiry, because clocks differ. An expiry before
  /// `renewable_from` does not count towards the delivery limit.
  lease_state(lease_subject subject, std::optional<domain::cursor_record> row,
              domain::time_us clock_skew_us = 0,
              domain::time_us renewable_from = 0)
    : subject_(std::move(subject)), row_(row), clock_skew_us_(clock_skew_us),
      renewable_from_(renewable_from) {}

  void raise_renewable_from(domain::time_us time) {
    renewable_from_ = std::max(renewable_from_, time);
  }

  struct acks_result {
    domain::abort_reason reason = domain::abort_reason::none;
    std::string error;
    std::optional<uint32_t> failed_item;  // the operation that caused the abort
    bool checked_last = false;            // see vote
    std::vector<domain::ack_result> acks; // parallel to `items`
    std::vector<domain::effect> effects;
  };
  /// `level` is the Raft group's.
  acks_result prepare_acks(const domain::transaction& request,
                           const item_list& items,
                           const domain::queue_options& options,
                           domain::time_us now, message_lookup& messages,
                           format_level level) const;

  struct extend_result {
    domain::extend_reply reply;
    std::vector<domain::effect> effects;
  };
  /// An extension by 0 seconds, which clients cannot request, releases a batch
  /// that was never delivered.
  extend_result prepare_extend(const domain::extend_lease& request,
                               const domain::queue_options& options,
                               domain::time_us now,
                               domain::time_us clock_lag_us = 0) const;

  struct move_result {
    bool moved = false;
    std::vector<domain::effect> effects;
  };
  /// Moves the cursor and ends the lease. Without a target, removes the cursor.
  /// For `filter_floor`, see cursor_record.
  move_result prepare_move(std::optional<domain::offset_t> to,
                           uint64_t filter_floor = 0) const;

  /// Nil if there is none.
  domain::uuid live_lease(domain::time_us now) const {
    return live(now) ? row_->lease_id : domain::uuid{};
  }

  /// When the lease or the retry delay ends; 0 if a claim is possible now.
  domain::time_us busy_until(const domain::queue_options& options,
                             domain::time_us now) const;

  /// Whether the message at the cursor has reached the queue's delivery limit.
  bool exhausted(const domain::queue_options& options) const;
  /// The effects that dead-letter the message at the cursor once it has reached
  /// the delivery limit. Empty if it has not, or if retention has removed it.
  /// Requires `busy_until` to be 0.
  std::vector<domain::effect>
  dead_letter_exhausted(const domain::queue_options& options,
                        const domain::uuid& dead_letter_id,
                        domain::offset_t log_start = 0) const;
  /// Moves the cursor past messages that the group does not accept.
  domain::put_cursor skip_to(domain::offset_t offset) const;

  struct claim_request {
    domain::offset_t start = 0; // for a group that has no cursor here yet
    domain::offset_t log_start = 0;
    uint32_t batch = 1;
    uint32_t delivery_limit = 0; // of the queue
  };
  struct claim_range {
    domain::offset_t from = 0;
    uint32_t messages = 0; // at most
    // For a filtering group, in place of `messages`: accept at most this many,
    // below `until`.
    uint32_t selected_max = 0;
    domain::offset_t until = 0;
    /// The message may be poison, so it must be alone in its pop.
    bool suspect = false;
  };
  /// What a claim should read. Requires `busy_until` to be 0.
  claim_range plan_claim(const claim_request& request) const;

  struct claim_grant {
    domain::uuid lease_id; // nil: autoAck
    domain::offset_t from = 0, end = 0;
    domain::time_us expires_at = 0;
    bool auto_ack = false;
    uint32_t delivery_limit = 0; // of the queue
    std::string worker;          // empty: unknown
    /// The format level can record where an expired batch ended, so that its
    /// isolation outlasts the next ack.
    bool isolates = true;
    domain::time_us started_at = 0; // recorded for a retry; 0: not recorded
    uint64_t epoch = 0;             // for a cursor that has none
    bool exact_acks = true;         // see cursor_record
  };
  struct grant_result {
    std::vector<domain::effect> effects;
    domain::offset_t seen_below = 0; // before this delivery
    uint32_t attempt = 1;            // of messages below it
    uint32_t retries = 0;            // spent by the first message
    bool after_expiry = false;       // an earlier lease on the batch expired
    uint64_t epoch = 0;              // of the cursor
  };
  grant_result grant(const claim_grant& request) const;

  void applied(const domain::cursor_record& row) {
    row_ = row;
    clock_skew_us_ = 0; // this leader wrote the row
  }
  void erased() {
    row_.reset();
    clock_skew_us_ = 0;
  }
  const std::optional<domain::cursor_record>& row() const { return row_; }
  const lease_subject& subject() const { return subject_; }
  uint64_t filter_floor() const { return row_ ? row_->filter_floor : 0; }

private:
  /// The combined effect of one request's acks.
  struct ack_progress {
    domain::offset_t cursor = 0;
    bool all_completed = true;
    const resolved_ack* redelivered = nullptr; // the message at the cursor
    bool failed = false;                       // and it has used up a retry
    std::map<domain::offset_t, const resolved_ack*> dead_lettered; // by offset
  };
  bool live(domain::time_us now) const;
  bool is_lease(std::string_view text) const;
  bool is_live_lease(std::string_view text, domain::time_us now) const;
  bool check_fence(const domain::transaction& request,
                   const domain::ack_item& ack, domain::time_us now,
                   domain::ack_result& out) const;
  std::optional<domain::offset_t> locate(const domain::ack_item& ack,
                                         bool fenced,
                                         const domain::queue_options& options,
                                         message_lookup& messages) const;
  std::optional<domain::offset_t>
  find_in_released(std::string_view id, message_lookup& messages) const;
  std::optional<domain::offset_t>
  find_recently_completed(std::string_view id,
                          const domain::queue_options& options,
                          message_lookup& messages) const;
  domain::ack_result check_ack(const domain::transaction& request,
                               const domain::ack_item& ack,
                               const domain::queue_options& options,
                               domain::time_us now, message_lookup& messages,
                               std::optional<domain::offset_t>& resolved) const;

  domain::offset_t completed_end(const std::vector<resolved_ack>& acks) const;
  static std::map<domain::offset_t, const resolved_ack*>
  not_completed(const std::vector<resolved_ack>& acks);
  uint32_t retries_of(domain::offset_t offset) const;
  bool is_redelivered(const resolved_ack& ack,
                      const domain::queue_options& options) const;
  domain::file_dead_letter dead_letter(const domain::transaction& request,
                                       const resolved_ack& ack) const;
  ack_progress progress_of(const std::vector<resolved_ack>& acks,
                           const domain::queue_options& options) const;
  bool has_exact_acks(format_level level) const;
  void reject_unordered(std::vector<resolved_ack>& acks,
                        const domain::queue_options& options,
                        message_lookup& messages,
                        std::vector<domain::ack_result>& results) const;
  void reject_without_effect(const std::vector<resolved_ack>& acks,
                             const domain::queue_options& options,
                             domain::time_us now,
                             std::vector<domain::ack_result>& results) const;
  domain::cursor_record row_after(const ack_progress& progress) const;
  void apply_retry_delay(domain::cursor_record& row,
                         const domain::transaction& request,
                         const std::vector<resolved_ack>& acks,
                         const domain::queue_options& options,
                         domain::time_us now) const;
  uint32_t expired_deliveries(uint32_t delivery_limit) const;
  domain::offset_t suspect_end() const;
  /// The effect that replaces the row. `closed` is the lease that it ends.
  domain::put_cursor write(domain::cursor_record next,
                           const domain::uuid& closed) const;
  /// Returns the new cursor.
  domain::offset_t apply_acks(const domain::transaction& request,
                              const std::vector<resolved_ack>& effective,
                              const domain::queue_options& options,
                              domain::time_us now, acks_result& out) const;

  lease_subject subject_;
  std::optional<domain::cursor_record> row_; // none: the group has no cursor
  domain::time_us clock_skew_us_ = 0;
  domain::time_us renewable_from_ = 0;
};

} // namespace queen::actors
