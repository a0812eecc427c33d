#include "actors/lease/lease_state.hpp"

#include "actors/domain/ack_rejections.hpp"
#include "actors/domain/text.hpp"
#include "actors/group/slew.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

// So many are looked through one by one.
constexpr size_t few_leases = 8;
// Of an error in the cursor's row, which is written with every batch.
constexpr size_t error_bytes_max = 512;
constexpr auto no_such_lease = ack_rejection::invalid_lease;

// The same on every resubmission of the call, and on every node.
uuid derived_id(const uuid& call, uint64_t number) {
  auto out = call;
  std::string text{reinterpret_cast<const char*>(call.bytes.data()), 16};
  text += std::to_string(number);
  auto hash = id_hash(text);
  for (size_t i = 0; i < 7; ++i)
    out.bytes[9 + i] = static_cast<uint8_t>(hash >> (8 * i));
  return out;
}

int severity(ack_status status) {
  switch (status) {
  case ack_status::completed:
    return 0;
  case ack_status::retry:
    return 1;
  case ack_status::failed:
    return 2;
  case ack_status::dlq:
    return 3;
  }
  return 0;
}

void end_lease(cursor_record& row) {
  row.lease_id = {};
  row.worker.clear();
  row.batch_start = row.batch_end = row.cursor;
  row.expires_at = 0;
}

// Ends it with an ack; the row keeps by what a repeat of that ack is known.
void release_lease(cursor_record& row, uint64_t last_ack) {
  row.released_lease = row.lease_id;
  row.released_start = row.batch_start;
  row.released_end = row.batch_end;
  row.released_hash = last_ack;
  end_lease(row);
}

// A delivery that nobody saw counts no more than if it had never been: see
// `grant`.
void take_back(cursor_record& row) {
  if (row.cursor == row.batch_start && row.redeliveries > 0 &&
      --row.redeliveries == 0)
    row.seen_below = row.batch_start;
  end_lease(row);
}

} // namespace

std::shared_ptr<const transaction>
with_leases_in_order(const transaction& call) {
  if (call.required_leases.size() <= few_leases)
    return nullptr;
  auto out = std::make_shared<transaction>(call);
  for (auto& text : out->required_leases)
    text = to_string(parse_uuid(text).value_or(uuid{}));
  std::sort(out->required_leases.begin(), out->required_leases.end());
  return out;
}

bool requires_lease(const transaction& call, const uuid& id) {
  auto& all = call.required_leases;
  if (all.size() > few_leases)
    return std::binary_search(all.begin(), all.end(), to_string(id));
  return std::any_of(all.begin(), all.end(),
                     [&](auto& text) { return parse_uuid(text) == id; });
}

struct lease_state::found {
  size_t result; // position in the verdict's acks
  uint32_t item; // position in the call's acks
  offset_t offset;
  ack_status status;
};

bool lease_state::live(time_us now) const {
  return row_ && !row_->lease_id.nil() && now < row_->expires_at;
}

bool lease_state::is_live_lease(std::string_view text, time_us now) const {
  if (!live(now))
    return false;
  // To write an id takes less than to read one, and clients send it as it was.
  return text == view_of(text_of(row_->lease_id)) ||
         parse_uuid(text) == row_->lease_id;
}

time_us lease_state::busy_until(const queue_options& options,
                                time_us now) const {
  if (!row_)
    return 0;
  auto until = row_->lease_id.nil() ? held_until(*row_, options)
                                    : row_->expires_at + longer_;
  return now < until ? until : 0;
}

// -- acks ---------------------------------------------------------------------

// Whether the ack names a lease, by itself or by the call's list. A fence that
// does not hold leaves its reason in `out`.
bool lease_state::fenced(const transaction& call, const ack_item& ack,
                         time_us now, ack_result& out) const {
  if (!ack.lease_id && call.required_leases.empty())
    return false;
  bool holds = ack.lease_id ? is_live_lease(*ack.lease_id, now)
                            : live(now) && requires_lease(call, row_->lease_id);
  if (!holds)
    out.error = no_such_lease;
  return true;
}

std::optional<offset_t> lease_state::locate(const ack_item& ack, time_us now,
                                            message_lookup& messages) const {
  auto& id = ack.transaction_id;
  // The batch that is out first: an id may occur again outside of it.
  if (live(now))
    if (auto at = messages.find(id, row_->batch_start, row_->batch_end))
      return at;
  if (auto at = messages.find(id, row_->cursor, messages.next()))
    return at;
  return messages.find(id, std::min(messages.recognised_from(), row_->cursor),
                       row_->cursor);
}

// One ack's answer; `at` is set when it has an effect.
ack_result lease_state::judge(const transaction& call, const ack_item& ack,
                              time_us now, message_lookup& messages,
                              std::optional<offset_t>& at) const {
  ack_result out;
  bool whole = call.kind == call_kind::transaction;
  bool completes = ack.status == ack_status::completed;
  // First, or the ack could pass for a repeat in a group that it was not for.
  if (ack.lease_id && !is_live_lease(*ack.lease_id, now))
    if (auto holder = messages.other_holder(*ack.lease_id)) {
      out.error = std::string{ack_rejection::wrong_group} + '"' + *holder +
                  "\"; name that group in the ack";
      return out;
    }
  if (!row_) {
    out.error = ack.lease_id ? no_such_lease : ack_rejection::no_cursor;
    return out;
  }
  bool has_lease = fenced(call, ack, now, out);
  bool holds = has_lease && out.error.empty();
  if (has_lease && !holds && whole)
    return out;
  // The repeat of the ack that released its lease, whatever the store has
  // forgotten since.
  if (!whole && completes && ack.lease_id && !row_->released_lease.nil() &&
      id_hash(ack.transaction_id) == row_->released_hash &&
      parse_uuid(*ack.lease_id) == row_->released_lease) {
    out = {};
    out.success = out.noop = true;
    return out;
  }
  auto offset = locate(ack, now, messages);
  if (!offset) {
    if (out.error.empty())
      out.error = ack_rejection::no_message;
    return out;
  }
  if (*offset < row_->cursor) {
    bool inside = holds && *offset >= row_->batch_start;
    if (completes && (!whole || !has_lease || inside)) {
      out = {};
      out.success = out.noop = true;
      return out;
    }
    if (out.error.empty())
      out.error = ack_rejection::already_committed;
    return out;
  }
  if (!out.error.empty())
    return out; // a fence that does not hold
  if (holds && (*offset < row_->batch_start || *offset >= row_->batch_end)) {
    out.error = ack_rejection::not_in_batch;
    return out;
  }
  out.success = true;
  at = offset;
  return out;
}

lease_state::acks_verdict
lease_state::judge_acks(const transaction& call,
                        const std::vector<uint32_t>& items,
                        const queue_options& options, time_us now,
                        message_lookup& messages, bool keeps_errors) const {
  acks_verdict out;
  out.acks.reserve(items.size());
  std::vector<found> effective;
  effective.reserve(items.size());
  for (auto item : items) {
    auto& ack = call.acks[item];
    std::optional<offset_t> at;
    auto verdict = judge(call, ack, now, messages, at);
    if (!verdict.success && call.kind == call_kind::transaction) {
      out.reason = refusal::rejected_ack;
      out.error = std::move(verdict.error);
      return out;
    }
    if (at)
      effective.push_back({out.acks.size(), item, *at, ack.status});
    out.acks.push_back(std::move(verdict));
  }
  if (!effective.empty()) {
    auto cursor = settle(call, effective, options, now, keeps_errors, out);
    count_unnamed(std::move(effective), cursor, messages, out);
  }
  return out;
}

// Each ack reports the gap between the previous named message and its own, so
// the results of a call add up to all that it completed implicitly.
void lease_state::count_unnamed(std::vector<found> acks, offset_t cursor,
                                message_lookup& messages,
                                acks_verdict& out) const {
  auto earlier = [](auto& a, auto& b) { return a.offset < b.offset; };
  if (!std::is_sorted(acks.begin(), acks.end(), earlier))
    std::stable_sort(acks.begin(), acks.end(), earlier);
  auto from = row_->cursor;
  for (auto& ack : acks) {
    if (auto to = std::min(ack.offset, cursor); from < to)
      out.acks[ack.result].also_completed = messages.count(from, to);
    from = ack.offset + 1;
  }
}

// -- what the acks of one call do together ------------------------------------

// One past the last message that is completed.
offset_t lease_state::completed_upto(const std::vector<found>& acks) const {
  auto upto = row_->cursor;
  for (auto& ack : acks)
    if (ack.status == ack_status::completed)
      upto = std::max(upto, ack.offset + 1);
  return upto;
}

// The others, in order; at one offset the gravest counts.
std::map<offset_t, const lease_state::found*>
lease_state::not_completed(const std::vector<found>& acks) {
  std::map<offset_t, const found*> out;
  for (auto& ack : acks) {
    if (ack.status == ack_status::completed)
      continue;
    auto& kept = out[ack.offset];
    if (!kept || severity(ack.status) > severity(kept->status))
      kept = &ack;
  }
  return out;
}

// The counter in the row is that of the message at the cursor.
uint32_t lease_state::retries_of(offset_t offset) const {
  return offset == row_->cursor ? row_->retries : 0;
}

bool lease_state::comes_back(const found& ack,
                             const queue_options& options) const {
  return ack.status == ack_status::retry ||
         (ack.status == ack_status::failed &&
          retries_of(ack.offset) < options.retry_limit);
}

file_dead_letter lease_state::dead_letter(const transaction& call,
                                          const found& ack) const {
  file_dead_letter out;
  out.id = derived_id(call.request_id, ack.item);
  out.queue = me_.queue;
  out.partition = me_.partition;
  out.group = me_.group;
  out.offset = ack.offset;
  out.retries = retries_of(ack.offset);
  out.error = call.acks[ack.item].error;
  return out;
}

// The cursor passes what is settled, and stops at the lowest message that comes
// back.
lease_state::progress
lease_state::progress_of(const std::vector<found>& acks,
                         const queue_options& options) const {
  progress out;
  out.cursor = completed_upto(acks);
  for (auto& [offset, ack] : not_completed(acks)) {
    out.all_completed = false;
    if (comes_back(*ack, options)) {
      out.cursor = offset;
      out.comes_back = ack;
      out.failed = ack->status == ack_status::failed;
      break;
    }
    out.cursor = std::max(out.cursor, offset + 1);
    if (ack->status == ack_status::dlq || keeps_dead_letters(options))
      out.filed.emplace(offset, ack);
  }
  return out;
}

cursor_record lease_state::row_after(const progress& what) const {
  auto next = *row_;
  next.cursor = what.cursor;
  next.retries = retries_of(what.cursor) + (what.failed ? 1 : 0);
  if (next.cursor >= next.seen_below)
    next.redeliveries = 0;
  if (next.cursor != row_->cursor) {
    next.expired = 0;
    next.last_error.clear();
  }
  return next;
}

// The longest delay of those who bring messages back counts.
void lease_state::hold(cursor_record& row, const transaction& call,
                       const std::vector<found>& acks,
                       const queue_options& options, time_us now) {
  for (auto& one : acks) {
    bool failed = one.status == ack_status::failed;
    if (one.offset < row.cursor || (!failed && one.status != ack_status::retry))
      continue;
    auto& asked = call.acks[one.item].delay_ms;
    auto ms = asked.value_or(failed ? options.retry_delay : 0);
    auto until = now + int64_t{ms} * 1000;
    if (ms == 0 || until <= row.held_until)
      continue;
    row.held_until = until;
    row.held_since = asked ? 0 : now;
  }
}

offset_t lease_state::settle(const transaction& call,
                             const std::vector<found>& effective,
                             const queue_options& options, time_us now,
                             bool keeps_errors, acks_verdict& out) const {
  auto what = progress_of(effective, options);
  auto next = row_after(what);
  if (what.comes_back) {
    next.held_until = next.held_since = 0;
    hold(next, call, effective, options, now);
    auto& error = call.acks[what.comes_back->item].error;
    next.last_error =
      keeps_errors ? error.substr(0, whole_prefix(error, error_bytes_max)) : "";
  }
  // Whatever is not completed ends the lease, too.
  bool ends =
    !what.all_completed || !live(now) || next.cursor >= next.batch_end;
  auto closed = ends ? next.lease_id : uuid{};
  if (!closed.nil()) {
    auto last =
      std::max_element(effective.begin(), effective.end(),
                       [](auto& a, auto& b) { return a.offset < b.offset; });
    // To complete a message that this ack brings back is no repeat of it.
    bool returns =
      last->status != ack_status::completed && last->offset >= next.cursor;
    release_lease(next,
                  returns ? 0 : id_hash(call.acks[last->item].transaction_id));
  }
  for (auto& ack : effective) {
    out.acks[ack.result].dlq = what.filed.contains(ack.offset);
    out.acks[ack.result].lease_released = !closed.nil();
  }
  for (auto& [offset, ack] : what.filed)
    out.effects.push_back(dead_letter(call, *ack));
  out.effects.push_back(
    put_cursor{me_.queue, me_.partition, me_.group, next, closed});
  return next.cursor;
}

// -- extensions ---------------------------------------------------------------

lease_state::extend_verdict
lease_state::judge_extend(const extend_lease& call,
                          const queue_options& options, time_us now,
                          time_us clock_lag_us) const {
  extend_verdict out;
  if (!is_live_lease(call.lease_id, now)) {
    out.reply.error = "unknown or expired lease";
    return out;
  }
  auto next = *row_;
  uuid closed;
  if (call.seconds == 0u) {
    closed = next.lease_id;
    take_back(next);
  } else {
    const int64_t seconds = call.seconds.value_or(options.lease_time);
    next.expires_at = now + padded(seconds * 1000000, clock_lag_us);
  }
  out.reply.renewed = 1;
  out.reply.expires_at = next.expires_at;
  out.effects.push_back(
    put_cursor{me_.queue, me_.partition, me_.group, next, closed});
  return out;
}

lease_state::move_verdict lease_state::judge_move(std::optional<offset_t> to,
                                                  uint64_t filter_floor) const {
  move_verdict out;
  if (!to && !row_)
    return out;
  out.moved = true;
  auto closed = row_ ? row_->lease_id : uuid{};
  if (!to) {
    out.effects.push_back(
      erase_cursor{me_.queue, me_.partition, me_.group, closed});
    return out;
  }
  auto next = row_.value_or(cursor_record{});
  end_lease(next);
  next.cursor = *to;
  next.suspect_end = 0;
  next.filter_floor = filter_floor;
  next.last_error.clear();
  next.retries = next.expired = 0;
  next.held_until = next.held_since = 0;
  // What had been delivered before comes for the second time at least.
  next.redeliveries = next.cursor < next.seen_below ? 1 : 0;
  out.effects.push_back(
    put_cursor{me_.queue, me_.partition, me_.group, next, closed});
  return out;
}

// -- claims -------------------------------------------------------------------

// Those of the message at the cursor that ran out without any ack, the last one
// included.
uint32_t lease_state::expired_deliveries() const {
  if (!row_)
    return 0;
  bool ran_out = !row_->lease_id.nil() && row_->cursor == row_->batch_start;
  return row_->expired + (ran_out ? 1 : 0);
}

// Includes the batch that has just expired without an ack.
offset_t lease_state::suspect_end() const {
  if (!row_)
    return 0;
  bool ran_out = !row_->lease_id.nil() && row_->cursor == row_->batch_start;
  return std::max(row_->suspect_end, ran_out ? row_->batch_end : 0);
}

bool lease_state::exhausted(const queue_options& options) const {
  return options.delivery_limit != 0 &&
         expired_deliveries() >= options.delivery_limit;
}

std::vector<effect> lease_state::give_up(const queue_options& options,
                                         const uuid& letter, offset_t log_start,
                                         bool isolates) const {
  std::vector<effect> out;
  if (!exhausted(options) || row_->cursor < log_start)
    return out;
  if (keeps_dead_letters(options))
    out.emplace_back(file_dead_letter{letter, me_.queue, me_.partition,
                                      me_.group, row_->cursor, row_->retries,
                                      "delivery limit"});
  auto passed = pass(row_->cursor + 1);
  passed.cursor.suspect_end = isolates ? suspect_end() : 0;
  out.emplace_back(std::move(passed));
  return out;
}

put_cursor lease_state::pass(offset_t upto) const {
  auto next = row_.value_or(cursor_record{});
  auto closed = next.lease_id;
  next.cursor = upto;
  next.last_error.clear();
  end_lease(next);
  next.retries = next.expired = 0;
  next.held_until = next.held_since = 0;
  if (upto >= next.seen_below)
    next.redeliveries = 0;
  return put_cursor{me_.queue, me_.partition, me_.group, next, closed};
}

lease_state::claim_range
lease_state::plan_claim(const claim_request& what) const {
  claim_range out;
  out.from = std::max(row_ ? row_->cursor : what.start, what.log_start);
  out.messages = out.taken = what.batch;
  out.until = UINT64_MAX;
  // What was delivered before comes again as it was, so that every message's
  // deliveryAttempt is exact.
  if (row_ && out.from < row_->seen_below) {
    out.until = row_->seen_below;
    out.messages = static_cast<uint32_t>(
      std::min<offset_t>(what.batch, out.until - out.from));
  }
  // One of them may have ended its worker: alone it harms no other.
  out.suspect = what.delivery_limit != 0 &&
                (out.from < suspect_end() ||
                 (expired_deliveries() > 0 && out.from == row_->cursor));
  if (out.suspect)
    out.messages = out.taken = 1;
  return out;
}

lease_state::granted lease_state::grant(const claim_grant& what) const {
  granted out;
  auto next = row_.value_or(cursor_record{});
  auto closed = next.lease_id; // one that ran out
  out.seen_below = next.seen_below;
  bool again = what.from < next.seen_below;
  out.attempt = again ? next.redeliveries + 1 : 1;
  next.redeliveries = out.attempt;
  // What failed or ran out before counts for the same message only.
  bool same = row_ && what.from == row_->cursor;
  next.expired = same && what.delivery_limit != 0 ? expired_deliveries() : 0;
  bool suspect = what.delivery_limit != 0 && what.from < suspect_end();
  next.suspect_end = suspect && what.isolates ? suspect_end() : 0;
  if (!same) {
    next.retries = 0;
    next.last_error.clear();
  }
  next.held_until = next.held_since = 0;
  next.seen_below = std::max(next.seen_below, what.end);
  next.batch_start = what.from;
  next.batch_end = what.end;
  next.worker = what.auto_ack ? "" : what.worker;
  if (what.auto_ack) {
    next.last_error.clear();
    next.cursor = what.end;
    next.lease_id = {};
    next.expires_at = 0;
    if (what.end >= next.seen_below)
      next.redeliveries = 0;
    next.retries = 0;
    next.expired = 0;
  } else {
    next.cursor = what.from;
    next.lease_id = what.lease_id;
    next.expires_at = what.expires_at;
  }
  out.effects.push_back(
    put_cursor{me_.queue, me_.partition, me_.group, next, closed});
  return out;
}

} // namespace queen::actors
