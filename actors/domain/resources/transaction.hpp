// The transaction, which also serves the push, ack, KV and timer routes.

#pragma once

#include "actors/domain/attempt_stamp.hpp"
#include "actors/domain/resources/jobs.hpp"
#include "actors/domain/resources/kv.hpp"
#include "actors/domain/resources/messages.hpp"
#include "actors/domain/resources/timers.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

namespace queen::domain {

/// The route that a transaction arrived on. Only `transaction` aborts on a
/// rejected ack or a duplicate; the others report each item separately.
enum class request_kind : uint8_t { transaction, push, ack, kv, timers };

struct dead_letter_ref {
  queue_id queue = 0;
  uuid id;

  bool operator==(const dead_letter_ref&) const = default;
};

/// Why the fire of a timer was rolled back.
struct fire_failure {
  std::string error;
  bool queue_full = false; // that is no reason to give up
};

struct transaction {
  uuid request_id; // shared by resubmissions; the response's transactionId
  uuid tenant;
  request_kind kind = request_kind::transaction;
  std::vector<push_item> pushes;
  std::vector<ack_item> acks;
  std::vector<std::string> required_leases;
  std::vector<kv_op> kv;
  std::vector<timer_op> timers;
  /// Collects and reports the votes, but writes nothing.
  bool explain = false;
  /// Derived from the client's Idempotency-Key; nil without one. The reply is
  /// stored under it, and `fingerprint` detects its reuse for a different
  /// request.
  uuid key_id;
  uint64_t fingerprint = 0;
  /// Dead letters that the entry removes along with its pushes.
  std::vector<dead_letter_ref> removed;
  bool is_replay() const { return !removed.empty() && !pushes.empty(); }

  bool writes_besides_acks() const {
    return !pushes.empty() || !timers.empty() ||
           std::ranges::any_of(kv, is_write, &kv_op::kind);
  }

  /// The id under which the log deduplicates resubmissions.
  const uuid& log_id() const { return key_id.nil() ? request_id : key_id; }
  std::string principal;
  /// The reply has counts instead of the results of acks and pushes, and does
  /// not echo written values.
  bool short_reply = false;
  /// An ack without effect aborts the transaction even if it has only acks.
  bool strict = false;
  // Only in the leader's own transactions, so these are not encoded.
  std::optional<job_change> job = std::nullopt;
  std::shared_ptr<const kv_op> audit_event = nullptr; // nobody votes on it
  /// Records this failure in the transaction's only timer.
  std::shared_ptr<const fire_failure> failed_fire = nullptr;

  attempt_stamp attempt = {}; // of a transaction with a `key_id`
  /// The transaction fails instead of creating one of these queues.
  std::vector<std::string> required_queues = {};
};
template <class Codec>
void describe(Codec& field, transaction& x) {
  field(x.request_id);
  field(x.tenant);
  field.choice(x.kind, request_kind::timers);
  field(x.pushes);
  field(x.acks);
  field(x.required_leases);
  field(x.kv);
  field(x.timers);
  field.since(2, x.explain);
  field.since(2, x.key_id);
  field.since(2, x.fingerprint);
  field.since(2, x.removed);
  field.since(5, x.principal);
  field.since(7, x.short_reply);
  field.since(8, x.strict);
  field.since(10, x.attempt);
  field.since(10, x.required_queues);
}

/// Why a transaction wrote nothing.
enum class abort_reason : uint8_t {
  none,
  rejected_ack,
  duplicate,
  kv_precondition,
  timer_horizon_exceeded,
  payload_too_large,
  too_large,
  name_too_long,
  internal,
  queue_full,
  timer_conflict
};

/// One participant's vote on an explained transaction.
struct vote_view {
  std::string actor; // which one
  std::string kind;  // lease, partition, kv, timer
  abort_reason reason = abort_reason::none;
  int64_t took_us = 0;
};
template <class Codec>
void describe(Codec& field, vote_view& x) {
  field(x.actor);
  field(x.kind);
  field.choice(x.reason, abort_reason::timer_conflict);
  field(x.took_us);
}

/// Replaces the results of acks and pushes in a short reply.
struct transaction_counts {
  uint32_t acked = 0, dead_lettered = 0;
  uint64_t also_completed = 0;
  uint32_t pushed = 0, duplicate = 0;

  bool operator==(const transaction_counts&) const = default;
};
template <class Codec>
void describe(Codec& field, transaction_counts& x) {
  field(x.acked);
  field(x.dead_lettered);
  field(x.also_completed);
  field(x.pushed);
  field(x.duplicate);
}

struct transaction_reply {
  abort_reason reason = abort_reason::none;
  std::string error;
  // kv_precondition: which operation lost (index into transaction::kv), and the
  // winner
  uint32_t failed_kv = 0;
  kv_result lost;
  // committed: parallel to the command's vectors
  std::vector<ack_result> acks;
  std::vector<push_result> pushes;
  std::vector<kv_result> kv;
  std::vector<timer_result> timers;
  std::vector<vote_view> votes; // of `explain`
  /// For a repeated Idempotency-Key, the id of the original request; otherwise
  /// nil.
  uuid first_request_id;
  /// The operation that caused an abort, counting acks, pushes, KV operations
  /// and timers in this order. Absent if no single one did, or if a member
  /// could not read it.
  std::optional<uint32_t> failed_index = std::nullopt;
  std::optional<transaction_counts> counts = std::nullopt; // of a short reply
};
template <class Codec>
void describe(Codec& field, transaction_reply& x) {
  field.choice(x.reason, abort_reason::timer_conflict);
  field(x.error);
  field(x.failed_kv);
  field(x.lost);
  field(x.acks);
  field(x.pushes);
  field(x.kv);
  field(x.timers);
  field.since(2, x.votes);
  field.since(2, x.first_request_id);
  field.since(7, x.failed_index);
  field.since(7, x.counts);
}

} // namespace queen::domain
