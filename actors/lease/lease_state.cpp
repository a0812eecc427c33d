#include "actors/lease/lease_state.hpp"

#include "actors/domain/ack_rejections.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/text.hpp"
#include "actors/runtime/slew.hpp"
#include "config/ensure.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

// Up to this many required leases are scanned linearly.
constexpr size_t linear_scan_leases_max = 8;
// An unfenced ack may repeat one of this many messages below the cursor,
// however old they are.
constexpr offset_t repeat_distance_max = 256;
constexpr auto no_such_lease = ack_rejection::invalid_lease;

// Identical for every resubmission of the request, on every node.
uuid derived_id(const uuid& request_id, uint64_t number) {
  auto out = request_id;
  std::string text{reinterpret_cast<const char*>(request_id.bytes.data()), 16};
  text += std::to_string(number);
  auto hash = id_hash(text);
  for (size_t i = 0; i < 7; ++i)
    out.bytes[9 + i] = static_cast<uint8_t>(hash >> (8 * i));
  return out;
}

// Also the same on every node, and different for the jobs of one pop.
uint32_t jitter_draw(partition_id partition, const ack_item& ack,
                     uint32_t failures) {
  return static_cast<uint32_t>(id_hash(std::to_string(partition) + '/' +
                                       ack.transaction_id + '/' +
                                       std::to_string(failures)) >>
                               32);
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
  row.renewed_at.reset();
  row.exact_acks = false;
}

void reject_ack(ack_result& result, std::string_view error) {
  result = {};
  result.error = error;
}

// Rolls the transaction back for the first rejected ack, if there is one.
bool roll_back_if_rejected(const item_list& items,
                           lease_state::acks_result& out) {
  auto rejected = std::ranges::find(out.acks, ack_rejection::earlier_unfinished,
                                    &ack_result::error);
  if (rejected == out.acks.end())
    rejected = std::ranges::find(out.acks, false, &ack_result::success);
  if (rejected == out.acks.end())
    return false;
  out.reason = abort_reason::rejected_ack;
  out.failed_item = items[static_cast<size_t>(rejected - out.acks.begin())];
  out.error = std::move(rejected->error);
  out.acks.clear();
  return true;
}

// Ends the lease by an ack, and records how to recognize a repeat of that ack.
void release_lease(cursor_record& row, uint64_t last_ack) {
  row.released_lease = row.lease_id;
  row.released_start = row.batch_start;
  row.released_end = row.batch_end;
  row.released_hash = last_ack;
  end_lease(row);
}

// Undoes `grant` for a batch that was never delivered, so that it does not
// count as an attempt.
void roll_back_delivery(cursor_record& row) {
  if (row.cursor == row.batch_start && row.redeliveries > 0 &&
      --row.redeliveries == 0)
    row.seen_below = row.batch_start;
  end_lease(row);
}

} // namespace

std::shared_ptr<const transaction>
with_sorted_leases(const transaction& request) {
  if (request.required_leases.size() <= linear_scan_leases_max)
    return nullptr;
  auto out = std::make_shared<transaction>(request);
  for (auto& text : out->required_leases)
    text = to_string(parse_uuid(text).value_or(uuid{}));
  std::sort(out->required_leases.begin(), out->required_leases.end());
  return out;
}

bool requires_lease(const transaction& request, const uuid& id) {
  auto& required = request.required_leases;
  if (required.size() > linear_scan_leases_max)
    return std::binary_search(required.begin(), required.end(), to_string(id));
  return std::any_of(required.begin(), required.end(),
                     [&](auto& text) { return parse_uuid(text) == id; });
}

bool lease_state::live(time_us now) const {
  return row_ && !row_->lease_id.nil() && now < row_->expires_at;
}

// Whether the text names the row's lease, live or not.
bool lease_state::is_lease(std::string_view text) const {
  // Formatting an id is cheaper than parsing one, and clients echo it
  // unchanged.
  return text == view_of(text_of(row_->lease_id)) ||
         parse_uuid(text) == row_->lease_id;
}

bool lease_state::is_live_lease(std::string_view text, time_us now) const {
  return live(now) && is_lease(text);
}

put_cursor lease_state::write(cursor_record next, const uuid& closed) const {
  // A lease always has an unacknowledged message, and only the row's own ends.
  ENSURE(next.lease_id.nil() || next.cursor < next.batch_end);
  ENSURE(closed.nil() || (row_ && closed == row_->lease_id));
  return {subject_.queue, subject_.partition, subject_.group, std::move(next),
          closed};
}

time_us lease_state::busy_until(const queue_options& options,
                                time_us now) const {
  if (!row_)
    return 0;
  auto until = row_->lease_id.nil() ? held_until(*row_, options)
                                    : row_->expires_at + clock_skew_us_;
  if (now >= until && row_->expires_at >= renewable_from_)
    until = expiry_backoff_end(*row_, options);
  return now < until ? until : 0;
}

// -- acks ---------------------------------------------------------------------

// Whether the ack is fenced, by its own lease id or by the request's required
// leases. If the fence fails, sets the error in `out`.
bool lease_state::check_fence(const transaction& request, const ack_item& ack,
                              time_us now, ack_result& out) const {
  if (!ack.lease_id && request.required_leases.empty())
    return false;
  bool fence_holds = ack.lease_id
                       ? is_live_lease(*ack.lease_id, now)
                       : live(now) && requires_lease(request, row_->lease_id);
  if (!fence_holds)
    out.error = no_such_lease;
  return true;
}

// Searches the completed part of the batch that an ack released last.
std::optional<offset_t>
lease_state::find_in_released(std::string_view id,
                              message_lookup& messages) const {
  return messages.find_first(id, row_->released_start,
                             std::min(row_->released_end, row_->cursor));
}

// A completed message whose id has been pushed again. Inside the dedup window
// that push would have been a duplicate, so a window that covers all recognized
// messages need not be searched.
std::optional<offset_t>
lease_state::find_recently_completed(std::string_view id,
                                     const queue_options& options,
                                     message_lookup& messages) const {
  if (auto offset = find_in_released(id, messages))
    return offset;
  auto from = row_->cursor - std::min(row_->cursor, repeat_distance_max);
  if (options.dedup_window_seconds < recognised_seconds(options))
    from = std::min(from, messages.recognised_from());
  return messages.find_last(id, from, row_->cursor);
}

// An id may occur several times in a partition. In doubt, an ack resolves to
// the earlier occurrence: that can cause a redelivery, but never a loss.
std::optional<offset_t> lease_state::locate(const ack_item& ack, bool fenced,
                                            const queue_options& options,
                                            message_lookup& messages) const {
  auto& id = ack.transaction_id;
  // A resent ack means a message of its own lease, not of the next one.
  if (ack.lease_id && !row_->released_lease.nil() && !is_lease(*ack.lease_id) &&
      parse_uuid(*ack.lease_id) == row_->released_lease)
    if (auto offset = find_in_released(id, messages))
      return offset;
  // The last batch, even if its lease has expired. See batch_selector.
  if (!row_->lease_id.nil())
    if (auto offset =
          messages.find_first(id, row_->batch_start, row_->batch_end))
      return offset;
  auto pending = messages.find_first(id, row_->cursor, messages.next());
  if (!pending)
    return messages.find_last(
      id, std::min(messages.recognised_from(), row_->cursor), row_->cursor);
  // A fenced ack outside its batch has no effect anyway.
  if (!fenced)
    if (auto completed = find_recently_completed(id, options, messages))
      return completed;
  return pending;
}

// The result of one ack; `resolved` is set if the ack has an effect.
ack_result lease_state::check_ack(const transaction& request,
                                  const ack_item& ack,
                                  const queue_options& options, time_us now,
                                  message_lookup& messages,
                                  std::optional<offset_t>& resolved) const {
  ack_result out;
  bool atomic = request.kind == request_kind::transaction;
  bool completes = ack.status == ack_status::completed;
  // Checked first, or the ack could be taken for a repeat in the wrong group.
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
  bool has_lease = check_fence(request, ack, now, out);
  bool fence_holds = has_lease && out.error.empty();
  if (has_lease && !fence_holds && atomic)
    return out;
  // A repeat of the ack that released the lease is recognized even after
  // retention has removed the message.
  if (!atomic && completes && ack.lease_id && !row_->released_lease.nil() &&
      id_hash(ack.transaction_id) == row_->released_hash &&
      parse_uuid(*ack.lease_id) == row_->released_lease) {
    out = {};
    out.success = out.noop = true;
    return out;
  }
  auto offset = locate(ack, has_lease, options, messages);
  if (!offset) {
    if (out.error.empty())
      out.error = ack_rejection::no_message;
    return out;
  }
  // The ack of a cancelled job must not pass for a repeat.
  if (*offset < row_->cursor && row_->end &&
      row_->end->status == job_status::cancelled) {
    out.error = no_such_lease;
    return out;
  }
  if (*offset < row_->cursor) {
    bool inside = fence_holds && *offset >= row_->batch_start;
    if (completes && (!atomic || !has_lease || inside)) {
      out = {};
      out.success = out.noop = true;
      return out;
    }
    if (out.error.empty())
      out.error = ack_rejection::already_committed;
    return out;
  }
  if (!out.error.empty())
    return out; // the fence failed
  if (fence_holds &&
      (*offset < row_->batch_start || *offset >= row_->batch_end)) {
    out.error = ack_rejection::not_in_batch;
    return out;
  }
  out.success = true;
  resolved = offset;
  return out;
}

// A lease from before the raise keeps cumulative acks until it ends.
bool lease_state::has_exact_acks(format_level level) const {
  return level >= feature::exact_effects &&
         (!row_ || row_->lease_id.nil() || row_->exact_acks);
}

lease_state::acks_result
lease_state::prepare_acks(const transaction& request, const item_list& items,
                          const queue_options& options, time_us now,
                          message_lookup& messages, format_level level) const {
  const bool exact = has_exact_acks(level);
  const bool atomic = request.kind == request_kind::transaction;
  const bool needs_effect =
    request.strict || (atomic && exact && request.writes_besides_acks());
  acks_result out;
  out.acks.reserve(items.size());
  std::vector<resolved_ack> effective;
  effective.reserve(items.size());
  for (auto item : items) {
    auto& ack = request.acks[item];
    std::optional<offset_t> resolved;
    auto checked = check_ack(request, ack, options, now, messages, resolved);
    if (checked.noop && needs_effect && !exact)
      reject_ack(checked, ack_rejection::already_committed);
    if (resolved)
      effective.push_back(
        {out.acks.size(), item, *resolved, ack.status, ack.through});
    out.acks.push_back(std::move(checked));
    if (atomic && !out.acks.back().success && roll_back_if_rejected(items, out))
      return out;
  }
  sort_by_offset(effective);
  if (exact && !effective.empty())
    reject_unordered(effective, options, messages, out.acks);
  if (needs_effect)
    reject_without_effect(effective, options, now, out.acks);
  if (atomic && roll_back_if_rejected(items, out)) {
    // A resent transaction is told of its duplicate push or its lost marker.
    out.checked_last = exact && out.error != ack_rejection::earlier_unfinished;
    return out;
  }
  if (!effective.empty()) {
    const auto cursor = apply_acks(request, effective, options, now, out);
    count_unnamed(effective, {row_->cursor, cursor}, messages, out.acks);
  }
  return out;
}

// Rejects and removes the acks that would pass an unfinished message, and those
// that finish a message which the request redelivers.
void lease_state::reject_unordered(std::vector<resolved_ack>& acks,
                                   const queue_options& options,
                                   message_lookup& messages,
                                   std::vector<ack_result>& results) const {
  const auto cursor = progress_of(acks, options).cursor;
  const auto premature =
    behind_unfinished(acks, {row_->cursor, cursor}, messages);
  for (const auto& ack : premature)
    reject_ack(results[ack.result], ack_rejection::earlier_unfinished);
  acks.resize(acks.size() - premature.size());
  std::erase_if(acks, [&](const resolved_ack& ack) {
    const bool is_behind = ack.finishes() && ack.offset >= cursor;
    if (is_behind)
      reject_ack(results[ack.result], ack_rejection::behind_failure);
    return is_behind;
  });
}

// -- the combined effect of a request's acks ----------------------------------

// One past the last message that is completed.
offset_t
lease_state::completed_end(const std::vector<resolved_ack>& acks) const {
  auto end = row_->cursor;
  for (auto& ack : acks)
    if (ack.status == ack_status::completed)
      end = std::max(end, ack.offset + 1);
  return end;
}

// The acks that do not complete, by offset; the most severe one at an offset
// wins.
std::map<offset_t, const resolved_ack*>
lease_state::not_completed(const std::vector<resolved_ack>& acks) {
  std::map<offset_t, const resolved_ack*> out;
  for (auto& ack : acks) {
    if (ack.status == ack_status::completed)
      continue;
    auto& most_severe = out[ack.offset];
    if (!most_severe || severity(ack.status) > severity(most_severe->status))
      most_severe = &ack;
  }
  return out;
}

// The row's counter belongs to the message at the cursor.
uint32_t lease_state::retries_of(offset_t offset) const {
  return offset == row_->cursor ? row_->retries : 0;
}

bool lease_state::is_redelivered(const resolved_ack& ack,
                                 const queue_options& options) const {
  return ack.status == ack_status::retry ||
         (ack.status == ack_status::failed &&
          (options.retry_limit == no_retry_limit ||
           retries_of(ack.offset) < options.retry_limit));
}

file_dead_letter lease_state::dead_letter(const transaction& request,
                                          const resolved_ack& ack) const {
  file_dead_letter out;
  out.keeps_origin = true;
  out.id = derived_id(request.request_id, ack.item);
  out.queue = subject_.queue;
  out.partition = subject_.partition;
  out.group = subject_.group;
  out.offset = ack.offset;
  out.retries = retries_of(ack.offset);
  out.error = request.acks[ack.item].error;
  return out;
}

// The cursor passes completed and dead-lettered messages, and stops at the
// first one that is redelivered.
lease_state::ack_progress
lease_state::progress_of(const std::vector<resolved_ack>& acks,
                         const queue_options& options) const {
  ack_progress out;
  out.cursor = completed_end(acks);
  for (auto& [offset, ack] : not_completed(acks)) {
    out.all_completed = false;
    if (is_redelivered(*ack, options)) {
      out.cursor = offset;
      out.redelivered = ack;
      out.failed = ack->status == ack_status::failed;
      break;
    }
    out.cursor = std::max(out.cursor, offset + 1);
    if (ack->status == ack_status::dlq || keeps_dead_letters(options))
      out.dead_lettered.emplace(offset, ack);
  }
  return out;
}

// Rejects the acks that could be committed again with the same result. One that
// finishes its message must get the cursor past it. One that asks for a
// redelivery must move the cursor or end a live lease.
void lease_state::reject_without_effect(
  const std::vector<resolved_ack>& acks, const queue_options& options,
  time_us now, std::vector<ack_result>& results) const {
  for (auto& result : results)
    if (result.noop)
      reject_ack(result, ack_rejection::already_committed);
  if (acks.empty())
    return;
  const auto cursor = progress_of(acks, options).cursor;
  for (auto& ack : acks)
    if (ack.finishes() ? ack.offset >= cursor
                       : cursor == row_->cursor && !live(now))
      reject_ack(results[ack.result], ack_rejection::no_effect);
}

cursor_record lease_state::row_after(const ack_progress& progress) const {
  auto next = *row_;
  next.cursor = progress.cursor;
  next.retries = retries_of(progress.cursor) + (progress.failed ? 1 : 0);
  if (next.cursor >= next.seen_below)
    next.redeliveries = 0;
  if (next.cursor != row_->cursor) {
    next.expired = 0;
    next.last_error.clear();
  }
  return next;
}

// The longest delay among the acks that cause a redelivery wins.
void lease_state::apply_retry_delay(cursor_record& row,
                                    const transaction& request,
                                    const std::vector<resolved_ack>& acks,
                                    const queue_options& options,
                                    time_us now) const {
  for (auto& ack : acks) {
    bool failed = ack.status == ack_status::failed;
    if (ack.offset < row.cursor || (!failed && ack.status != ack_status::retry))
      continue;
    auto& requested_ms = request.acks[ack.item].delay_ms;
    const auto failures = retries_of(ack.offset) + 1;
    const auto draw =
      options.retry_jitter == 0
        ? 0
        : jitter_draw(subject_.partition, request.acks[ack.item], failures);
    auto delay_us = failed ? retry_delay_us(options, failures, draw) : 0;
    if (requested_ms)
      delay_us = int64_t{*requested_ms} * 1000;
    if (delay_us == 0 || now + delay_us <= row.held_until)
      continue;
    row.held_until = now + delay_us;
    row.jitter_draw = draw;
    row.held_since = requested_ms ? 0 : now;
  }
}

offset_t lease_state::apply_acks(const transaction& request,
                                 const std::vector<resolved_ack>& effective,
                                 const queue_options& options, time_us now,
                                 acks_result& out) const {
  auto progress = progress_of(effective, options);
  auto next = row_after(progress);
  ENSURE(next.cursor >= row_->cursor); // only a seek moves it back
  if (progress.redelivered) {
    next.held_until = next.held_since = 0;
    apply_retry_delay(next, request, effective, options, now);
    auto& error = request.acks[progress.redelivered->item].error;
    next.last_error = error.substr(0, utf8_prefix_size(error, error_bytes_max));
  }
  // Any status other than `completed` also ends the lease.
  bool ends_lease =
    !progress.all_completed || !live(now) || next.cursor >= next.batch_end;
  auto closed = ends_lease ? next.lease_id : uuid{};
  if (!closed.nil()) {
    auto last =
      std::max_element(effective.begin(), effective.end(),
                       [](auto& a, auto& b) { return a.offset < b.offset; });
    // Completing a message that this ack redelivers is not a repeat of the ack.
    bool redelivered =
      last->status != ack_status::completed && last->offset >= next.cursor;
    release_lease(
      next, redelivered ? 0 : id_hash(request.acks[last->item].transaction_id));
  }
  for (auto& ack : effective) {
    out.acks[ack.result].dlq = progress.dead_lettered.contains(ack.offset);
    out.acks[ack.result].lease_released = !closed.nil();
  }
  for (auto& [offset, ack] : progress.dead_lettered)
    out.effects.push_back(dead_letter(request, *ack));
  auto written = write(next, closed);
  written.unfenced =
    request.required_leases.empty() &&
    std::ranges::any_of(effective, [&](const resolved_ack& ack) {
      return ack.offset < next.cursor && !request.acks[ack.item].lease_id;
    });
  out.effects.push_back(std::move(written));
  return next.cursor;
}

// -- extensions ---------------------------------------------------------------

lease_state::extend_result
lease_state::prepare_extend(const extend_lease& request,
                            const queue_options& options, time_us now,
                            time_us clock_lag_us) const {
  extend_result out;
  if (!is_live_lease(request.lease_id, now)) {
    out.reply.error = "unknown or expired lease";
    return out;
  }
  auto next = *row_;
  uuid closed;
  if (request.seconds == 0u) {
    closed = next.lease_id;
    roll_back_delivery(next);
  } else {
    const int64_t seconds = request.seconds.value_or(options.lease_time);
    next.expires_at = now + padded(seconds * 1000000, clock_lag_us);
  }
  out.reply.renewed = 1;
  out.reply.expires_at = next.expires_at;
  out.effects.push_back(write(next, closed));
  return out;
}

lease_state::move_result
lease_state::prepare_move(std::optional<offset_t> to,
                          uint64_t filter_floor) const {
  move_result out;
  if (!to && !row_)
    return out;
  out.moved = true;
  auto closed = row_ ? row_->lease_id : uuid{};
  if (!to) {
    out.effects.push_back(
      erase_cursor{subject_.queue, subject_.partition, subject_.group, closed});
    return out;
  }
  auto next = row_.value_or(cursor_record{});
  end_lease(next);
  next.cursor = *to;
  next.suspect_end = 0;
  next.filter_floor = filter_floor;
  next.epoch = 0;
  next.last_error.clear();
  next.retries = next.expired = 0;
  next.held_until = next.held_since = 0;
  // A message that was delivered before the seek is at least on its second
  // attempt.
  next.redeliveries = next.cursor < next.seen_below ? 1 : 0;
  out.effects.push_back(write(next, closed));
  return out;
}

// -- claims -------------------------------------------------------------------

// How many leases of the message at the cursor expired without any ack,
// including the current one.
uint32_t lease_state::expired_deliveries(uint32_t delivery_limit) const {
  if (!row_)
    return 0;
  if (row_->expires_at < renewable_from_)
    return row_->expired;
  bool expired_unacked =
    !row_->lease_id.nil() && row_->cursor == row_->batch_start;
  // A message must have expired alone before it is dead-lettered. With a higher
  // limit, the later deliveries ensure that.
  const bool needs_isolation =
    delivery_limit == 1 && row_->batch_end > row_->batch_start + 1;
  return row_->expired + (expired_unacked && !needs_isolation ? 1 : 0);
}

// Includes the batch that has just expired without an ack.
offset_t lease_state::suspect_end() const {
  if (!row_)
    return 0;
  bool expired_unacked =
    !row_->lease_id.nil() && row_->cursor == row_->batch_start;
  return std::max(row_->suspect_end, expired_unacked ? row_->batch_end : 0);
}

bool lease_state::exhausted(const queue_options& options) const {
  return options.delivery_limit != 0 &&
         expired_deliveries(options.delivery_limit) >= options.delivery_limit;
}

std::vector<effect>
lease_state::dead_letter_exhausted(const queue_options& options,
                                   const uuid& dead_letter_id,
                                   offset_t log_start) const {
  std::vector<effect> out;
  if (!exhausted(options) || row_->cursor < log_start)
    return out;
  if (keeps_dead_letters(options))
    out.emplace_back(file_dead_letter{
      dead_letter_id, subject_.queue, subject_.partition, subject_.group,
      row_->cursor, row_->retries, "delivery limit", true});
  auto skipped = skip_to(row_->cursor + 1);
  skipped.cursor.suspect_end = suspect_end();
  out.emplace_back(std::move(skipped));
  return out;
}

put_cursor lease_state::skip_to(offset_t offset) const {
  auto next = row_.value_or(cursor_record{});
  ENSURE(offset > next.cursor);
  auto closed = next.lease_id;
  next.cursor = offset;
  next.last_error.clear();
  end_lease(next);
  next.retries = next.expired = 0;
  next.held_until = next.held_since = 0;
  if (offset >= next.seen_below)
    next.redeliveries = 0;
  return write(next, closed);
}

lease_state::claim_range
lease_state::plan_claim(const claim_request& request) const {
  claim_range out;
  out.from = std::max(row_ ? row_->cursor : request.start, request.log_start);
  out.messages = out.selected_max = request.batch;
  out.until = UINT64_MAX;
  // Redelivered and new messages never share a batch, so that every message's
  // deliveryAttempt is exact.
  if (row_ && out.from < row_->seen_below) {
    out.until = row_->seen_below;
    out.messages = static_cast<uint32_t>(
      std::min<offset_t>(request.batch, out.until - out.from));
  }
  // Any message of an expired batch may have crashed its worker, so each is
  // delivered alone.
  out.suspect = request.delivery_limit != 0 &&
                (out.from < suspect_end() ||
                 (expired_deliveries(request.delivery_limit) > 0 &&
                  out.from == row_->cursor));
  if (out.suspect)
    out.messages = out.selected_max = 1;
  return out;
}

lease_state::grant_result lease_state::grant(const claim_grant& request) const {
  grant_result out;
  auto next = row_.value_or(cursor_record{});
  ENSURE(next.cursor <= request.from && request.from < request.end);
  auto closed = next.lease_id; // an expired lease, if any
  out.seen_below = next.seen_below;
  bool is_redelivery = request.from < next.seen_below;
  out.attempt = is_redelivery ? next.redeliveries + 1 : 1;
  next.redeliveries = out.attempt;
  // Earlier failures and expiries count only for the same message.
  bool same_message = row_ && request.from == row_->cursor;
  next.expired = same_message && request.delivery_limit != 0
                   ? expired_deliveries(request.delivery_limit)
                   : 0;
  bool suspect = request.delivery_limit != 0 && request.from < suspect_end();
  next.suspect_end = suspect && request.isolates ? suspect_end() : 0;
  out.after_expiry = suspect || next.expired > 0 ||
                     (!closed.nil() && request.from < next.batch_end);
  if (!same_message) {
    next.retries = 0;
    next.last_error.clear();
  }
  out.retries = next.retries;
  out.epoch = next.epoch = next.epoch != 0 ? next.epoch : request.epoch;
  // A `retry` ack postpones a job without counting as a failure.
  const bool was_postponed = is_redelivery && same_message &&
                             (next.held_until != 0 || next.held_since != 0);
  next.held_until = next.held_since = 0;
  next.seen_below = std::max(next.seen_below, request.end);
  next.batch_start = request.from;
  next.batch_end = request.end;
  next.renewed_at.reset();
  next.worker = request.auto_ack ? "" : request.worker;
  next.exact_acks = request.exact_acks && !request.auto_ack;
  if (request.auto_ack) {
    next.last_error.clear();
    next.cursor = request.end;
    next.lease_id = {};
    next.expires_at = 0;
    if (request.end >= next.seen_below)
      next.redeliveries = 0;
    next.retries = 0;
    next.expired = 0;
  } else {
    next.cursor = request.from;
    next.lease_id = request.lease_id;
    next.expires_at = request.expires_at;
    if (next.retries > 0 || was_postponed)
      next.held_since = request.started_at;
  }
  out.effects.push_back(write(next, closed));
  return out;
}

} // namespace queen::actors
