// One (partition, group): its cursor and the batch that is out. Judges acks,
// claims and extensions on committed state: values in, verdict and effects out.
// Changes only when an entry has applied.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/replies.hpp"

#include <map>
#include <memory>

namespace queen::actors {

/// Where the messages of the partition are, by transaction id.
class message_lookup {
public:
  virtual ~message_lookup() = default;
  /// The offset of the message with this id in [from, to); the newest of
  /// several.
  virtual std::optional<domain::offset_t> find(std::string_view transaction_id,
                                               domain::offset_t from,
                                               domain::offset_t to) = 0;
  /// The first offset that is young enough to be recognised when it is done:
  /// within the dedup window, at least 900 s.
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

/// A call may require hundreds of leases, and concern as many partitions. Puts
/// them in an order in which `requires_lease` finds one at once; null: the call
/// names so few that it can stay as it is.
std::shared_ptr<const domain::transaction>
with_leases_in_order(const domain::transaction& call);
bool requires_lease(const domain::transaction& call, const domain::uuid& id);

class lease_state {
public:
  /// `longer`: a lease that another leader may have granted keeps others out
  /// so much longer than it says, since clocks differ.
  lease_state(lease_subject subject, std::optional<domain::cursor_record> row,
              domain::time_us longer = 0)
    : me_(std::move(subject)), row_(row), longer_(longer) {}

  struct acks_verdict {
    domain::refusal reason = domain::refusal::none;
    std::string error;
    std::vector<domain::ack_result> acks; // parallel to `items`
    std::vector<domain::effect> effects;
  };
  /// `keeps_errors`: the row says why messages came back last.
  acks_verdict judge_acks(const domain::transaction& call,
                          const std::vector<uint32_t>& items,
                          const domain::queue_options& options,
                          domain::time_us now, message_lookup& messages,
                          bool keeps_errors = false) const;

  struct extend_verdict {
    domain::extend_reply reply;
    std::vector<domain::effect> effects;
  };
  /// An extension by 0 seconds, which no client can ask for, ends the lease of
  /// a batch that nobody has seen.
  extend_verdict judge_extend(const domain::extend_lease& call,
                              const domain::queue_options& options,
                              domain::time_us now,
                              domain::time_us clock_lag_us = 0) const;

  struct move_verdict {
    bool moved = false;
    std::vector<domain::effect> effects;
  };
  /// Moves the cursor and ends the lease; to nowhere, as if the group had never
  /// been here.
  /// `filter_floor`: see cursor_record.
  move_verdict judge_move(std::optional<domain::offset_t> to,
                          uint64_t filter_floor = 0) const;

  /// Nil when there is none.
  domain::uuid live_lease(domain::time_us now) const {
    return live(now) ? row_->lease_id : domain::uuid{};
  }

  /// Until when the batch is out, or an ack holds its messages back; 0: a claim
  /// may be made.
  domain::time_us busy_until(const domain::queue_options& options,
                             domain::time_us now) const;

  /// Whether the message at the cursor has reached the queue's delivery limit.
  bool exhausted(const domain::queue_options& options) const;
  /// What gives up the message at the cursor, under `letter` as a dead letter,
  /// when it has ended too many leases; empty: it has not, or retention has
  /// removed it. Ask `busy_until` first. `isolates`: see claim_grant.
  std::vector<domain::effect> give_up(const domain::queue_options& options,
                                      const domain::uuid& letter,
                                      domain::offset_t log_start = 0,
                                      bool isolates = true) const;
  /// The group takes nothing of what is before `upto`.
  domain::put_cursor pass(domain::offset_t upto) const;

  struct claim_request {
    domain::offset_t start = 0; // for a group that has no cursor here yet
    domain::offset_t log_start = 0;
    uint32_t batch = 1;
    uint32_t delivery_limit = 0; // of the queue
  };
  struct claim_range {
    domain::offset_t from = 0;
    uint32_t messages = 0; // at most
    // In place of that where some of the messages are passed over: so many, of
    // those before `until`.
    uint32_t taken = 0;
    domain::offset_t until = 0;
    /// The message may be poison, so it must be alone in its pop.
    bool suspect = false;
  };
  /// What a claim should read. Ask `busy_until` first.
  claim_range plan_claim(const claim_request& what) const;

  struct claim_grant {
    domain::uuid lease_id; // nil: autoAck
    domain::offset_t from = 0, end = 0;
    domain::time_us expires_at = 0;
    bool auto_ack = false;
    uint32_t delivery_limit = 0; // of the queue
    std::string worker;          // who gets it; empty: unknown
    /// The format level can record where an expired batch ended, so that its
    /// isolation outlasts the next ack.
    bool isolates = true;
  };
  struct granted {
    std::vector<domain::effect> effects;
    domain::offset_t seen_below = 0; // before this delivery
    uint32_t attempt = 1;            // of messages below it
  };
  granted grant(const claim_grant& what) const;

  void applied(const domain::cursor_record& row) {
    row_ = row;
    longer_ = 0; // this leader's own
  }
  void forgotten() {
    row_.reset();
    longer_ = 0;
  }
  const std::optional<domain::cursor_record>& row() const { return row_; }
  const lease_subject& subject() const { return me_; }
  uint64_t filter_floor() const { return row_ ? row_->filter_floor : 0; }

private:
  struct found;
  /// What the acks of one call do together.
  struct progress {
    domain::offset_t cursor = 0;
    bool all_completed = true;
    const found* comes_back = nullptr;              // the message at the cursor
    bool failed = false;                            // and it has spent a retry
    std::map<domain::offset_t, const found*> filed; // as dead letters
  };
  bool live(domain::time_us now) const;
  bool is_live_lease(std::string_view text, domain::time_us now) const;
  bool fenced(const domain::transaction& call, const domain::ack_item& ack,
              domain::time_us now, domain::ack_result& out) const;
  std::optional<domain::offset_t> locate(const domain::ack_item& ack,
                                         domain::time_us now,
                                         message_lookup& messages) const;
  domain::ack_result judge(const domain::transaction& call,
                           const domain::ack_item& ack, domain::time_us now,
                           message_lookup& messages,
                           std::optional<domain::offset_t>& at) const;

  domain::offset_t completed_upto(const std::vector<found>& acks) const;
  static std::map<domain::offset_t, const found*>
  not_completed(const std::vector<found>& acks);
  uint32_t retries_of(domain::offset_t offset) const;
  bool comes_back(const found& ack, const domain::queue_options& options) const;
  domain::file_dead_letter dead_letter(const domain::transaction& call,
                                       const found& ack) const;
  progress progress_of(const std::vector<found>& acks,
                       const domain::queue_options& options) const;
  domain::cursor_record row_after(const progress& what) const;
  static void hold(domain::cursor_record& row, const domain::transaction& call,
                   const std::vector<found>& acks,
                   const domain::queue_options& options, domain::time_us now);
  uint32_t expired_deliveries() const;
  domain::offset_t suspect_end() const;
  void count_unnamed(std::vector<found> acks, domain::offset_t cursor,
                     message_lookup& messages, acks_verdict& out) const;
  /// Returns the new cursor.
  domain::offset_t settle(const domain::transaction& call,
                          const std::vector<found>& effective,
                          const domain::queue_options& options,
                          domain::time_us now, bool keeps_errors,
                          acks_verdict& out) const;

  lease_subject me_;
  std::optional<domain::cursor_record> row_; // none: the group has no cursor
  domain::time_us longer_ = 0;
};

} // namespace queen::actors
