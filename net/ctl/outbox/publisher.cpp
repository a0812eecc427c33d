#include "net/ctl/outbox/publisher.hpp"

#include "net/ctl/outbox/verdict.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace queen::ctl::outbox {

void publisher::verify() {
  invalidate();
  source_ = tables_.verify();
  tables_.verify_relay_privileges();
  verify_claim();
  checkpoint_ = broker_.read_checkpoint();
  if (checkpoint_.version != 0 && checkpoint_.value.source != source_ &&
      !options_.adopt)
    throw command_error{
      exit_code::usage_error,
      fmt::format(
        "outbox \"{}\" belongs to another database (id {}; this one has {}); "
        "choose another name, or pass --adopt if this database replaces it",
        broker_.name(), checkpoint_.value.source, source_)};
}

void publisher::verify_claim() {
  auto claim = broker_.read_claim(source_);
  if (claim.version != 0 && claim.name != broker_.name())
    throw command_error{
      exit_code::usage_error,
      fmt::format(
        "this database belongs to outbox \"{0}\" (key {1} in {2}), and a "
        "second name would publish rows twice; use the name \"{0}\". If the "
        "database is a copy, give it a new id in the table meta and empty its "
        "outbox. To rename the outbox, see \"Names\" in docs/api/postgres.md",
        excerpt(claim.name), claim_key(source_), kv_namespace)};
  claim_version_ = claim.version;
}

void publisher::recover() {
  verify();
  tables_.remove(checkpoint_.value);
  // An interrupted delete may have committed on the primary alone.
  if (!checkpoint_.value.ids.empty())
    tables_.wait_until_durable();
  // Binding name and database at once reveals a clash before there are rows.
  const bool is_new_source = checkpoint_.value.source != source_;
  if (is_new_source || claim_version_ == 0) {
    commit_without_rows(is_new_source ? checkpoint{source_}
                                      : checkpoint_.value);
    verify_claim(); // for its new version
  }
  options_.adopt = false;
}

bool publisher::advance() {
  // The flag stays false if anything below throws.
  if (!std::exchange(is_recovered_, false))
    recover();
  if (auto queue = held_.next_due(client::clock::now()))
    retry_held(*queue);
  auto excluded = held_.names();
  const auto& bypassed = bypassed_.names();
  const bool is_bypass = !bypassed.empty();
  excluded.insert(excluded.end(), bypassed.begin(), bypassed.end());
  auto batch = select({queue_filter::except, std::move(excluded)}, row_limit_);
  auto repeating = repeating_queue(batch.rows);
  const auto count_before = published_count_;
  const bool is_complete = publish(std::move(batch.rows));
  // The search for a refused row must continue among the same queues.
  if (is_complete || published_count_ != count_before)
    bypassed_.record({std::move(repeating), batch.is_full, select_duration_},
                     client::clock::now());
  is_recovered_ = true;
  return batch.is_full || !is_complete || is_bypass;
}

// A request of its own cannot roll back the rows of other queues.
void publisher::retry_held(const std::string& queue) {
  if (!publish(select({queue_filter::only, {queue}}, 1).rows))
    return;
  held_.release(queue);
  log_.note(fmt::format("queue \"{}\" is no longer held", excerpt(queue)));
}

selection publisher::select(const queue_filter& filter, size_t limit) {
  const auto start = client::clock::now();
  selection batch;
  try {
    batch = tables_.select(filter, limit);
  } catch (const data_error& error) {
    auto id = tables_.reject_unconvertible(filter, limit);
    if (!id)
      throw;
    log_.warn(
      fmt::format("moved row {} to outbox_rejected: {}", *id, error.what()));
    // The search for the next such row reads up to a batch, one row at a time.
    row_limit_ = std::max<size_t>(row_limit_ / 2, 1);
    return {.source = source_, .is_full = true};
  }
  select_duration_ = client::clock::now() - start;
  if (batch.source != source_)
    throw database_error{"the id in the table meta has changed"};
  if (contains_any(checkpoint_.value, batch.rows))
    throw database_error{
      "deleted rows are back in the outbox; unless the database failed over, "
      "remove the trigger or row security policy that keeps them"};
  return batch;
}

bool publisher::publish(std::vector<outbox_row> rows) {
  if (rows.empty())
    return true;
  const auto selected_count = rows.size();
  rows.resize(publishable_prefix_size(rows));
  rows.resize(required_queues_of(rows).row_count);
  // An asynchronous commit is visible before it is durable.
  tables_.wait_until_durable();
  // Each repetition has fewer items than the one before.
  for (bool is_clean = true;; is_clean = false) {
    auto next = checkpoint_of(source_, rows);
    auto response = send_batch(rows, next);
    auto result = verdict_of(response);
    switch (result.outcome) {
    case verdict::committed:
      checkpoint_ = {std::move(next), result.version};
      published_count_ += rows.size();
      warn_of_dropped_rows(rows, result.duplicate_timers);
      warn_of_late_rows(rows);
      tables_.remove(checkpoint_.value);
      if (is_clean)
        row_limit_ = std::min(row_limit_ * 2, options_.batch_rows);
      return rows.size() == selected_count;
    case verdict::duplicate: {
      if (!result.failed_index || !mark_duplicate(rows, *result.failed_index))
        throw_failure(response);
      // Every duplicate costs a resend of the whole batch.
      constexpr size_t resend_rows_min = 16;
      if (row_limit_ > resend_rows_min)
        row_limit_ = std::max(row_limit_ / 2, resend_rows_min);
      rows.resize(std::min(rows.size(), row_limit_));
      break;
    }
    case verdict::queue_full:
      hold(result.queue, "queue_full");
      return false;
    case verdict::queue_missing:
      if (isolate_fault(rows))
        hold(rows[0].queue, "queue_missing");
      return false;
    case verdict::scope_denied:
      if (isolate_fault(rows))
        hold(rows[0].queue, "scope_denied");
      return false;
    case verdict::proxy_refusal:
    case verdict::invalid:
      if (isolate_fault(rows)) {
        if (result.outcome == verdict::proxy_refusal)
          require_recurrence(rows[0], response);
        tables_.reject(rows[0].id, rows[0].uid, describe(response));
        log_.warn(fmt::format("moved row {} to outbox_rejected: {}", rows[0].id,
                              describe(response)));
      }
      return false;
    case verdict::fenced:
      throw_fenced();
    case verdict::failed:
      throw_failure(response);
    }
  }
}

constexpr int64_t late_ms = 10'000;

// Such a row may be new work, and its producer cannot see the result.
void publisher::warn_of_dropped_rows(
  std::span<const outbox_row> rows, const std::set<int64_t>& duplicate_timers) {
  for (const auto& row : rows) {
    // A row without a transaction id of its own can only repeat itself.
    if (!row.is_duplicate || row.transaction_id == row.uid)
      continue;
    const auto text = fmt::format(
      "dropped row {} as a duplicate after it had waited {} s: \"{}\" was "
      "published to queue \"{}\" within the dedup window; if the row is new "
      "work, push it again with its own transaction id",
      row.id, row.age_ms / 1000, excerpt(timer_key(row)), excerpt(row.queue));
    if (row.age_ms >= late_ms)
      log_.warn(text);
    else
      log_.warn(duplicate_warnings_, text);
  }
  int64_t index = 0;
  for (const auto& [first, last] : timers_of(rows)) {
    if (!duplicate_timers.contains(index++))
      continue;
    if (first == last)
      log_.warn(fmt::format(
        "dropped delayed row {} as a duplicate: it is due within the dedup "
        "window of job \"{}\" in queue \"{}\"; if it is another run, give each "
        "run its own "
        "transaction id",
        first->id, excerpt(timer_key(*first)), excerpt(first->queue)));
    else
      log_.warn(fmt::format(
        "dropped delayed row {} as a duplicate, with its repeats up to row {}, "
        "whatever their own delay: it is overdue within the dedup window of "
        "job \"{}\" in queue \"{}\"; if they are another run, push it again "
        "with its own transaction id",
        first->id, last->id, excerpt(timer_key(*first)),
        excerpt(first->queue)));
  }
}

// The broker orders a row by its publication, and knows nothing of its commit.
void publisher::warn_of_late_rows(std::span<const outbox_row> rows) {
  const auto is_late = [](const outbox_row& row) {
    return row.age_ms >= late_ms && !row.is_duplicate &&
           (row.delay_ms || row.transaction_id != row.uid);
  };
  const auto first = std::ranges::find_if(rows, is_late);
  if (first == rows.end())
    return;
  const auto text = fmt::format(
    "published late rows with a delay or a transaction id ({} in this batch, "
    "first \"{}\" in queue \"{}\" after {} s); they take effect only now, so "
    "repeat any cancellation of their jobs from that time, and check for "
    "duplicates whose dedup window has passed meanwhile",
    std::ranges::count_if(rows, is_late), excerpt(timer_key(*first)),
    excerpt(first->queue), first->age_ms / 1000);
  log_.warn(late_row_warnings_, text);
}

// No queue is remembered across batches, because a deletion or a restore can
// remove it.
client::response publisher::send_batch(std::span<const outbox_row> rows,
                                       const checkpoint& next) {
  std::set<std::string_view> defined;
  for (auto& row : rows) {
    if (row.queue_options.empty() || !defined.insert(row.queue).second)
      continue;
    auto failure = broker_.create_queue(row.queue, row.queue_options);
    if (!failure)
      continue;
    if (failure->status != 403 || failure->is_foreign)
      return *failure;
    // As in the SDKs, a token that may only push still does so while the
    // queue exists.
    if (!std::exchange(has_warned_of_definition_, true))
      log_.warn(fmt::format("this token cannot create queue \"{}\" as defined; "
                            "create it before the first push",
                            excerpt(row.queue)));
  }
  return broker_.commit(rows, next, {checkpoint_.version, claim_version_});
}

// The relay's backoff spreads these attempts over about six seconds.
void publisher::require_recurrence(const outbox_row& row,
                                   const client::response& refusal) {
  constexpr unsigned refusals_max = 8;
  if (std::exchange(refused_uid_, row.uid) != row.uid)
    refusal_count_ = 0;
  if (++refusal_count_ < refusals_max)
    throw_failure(refusal);
  refused_uid_.clear();
}

void publisher::commit_without_rows(checkpoint next) {
  auto response =
    broker_.commit({}, next, {checkpoint_.version, claim_version_});
  auto result = verdict_of(response);
  if (result.outcome == verdict::fenced)
    throw_fenced();
  if (result.outcome != verdict::committed)
    throw_failure(response);
  checkpoint_ = {std::move(next), result.version};
}

void publisher::throw_fenced() {
  // A relay that lost the claim exits now. Otherwise it would first store a
  // status, and the console would list its name as an outbox.
  verify_claim();
  throw broker_error{
    "another relay or a delayed request changed the checkpoint or the claim"};
}

bool publisher::isolate_fault(std::span<const outbox_row> rows) {
  if (rows.size() > 1) {
    row_limit_ = rows.size() / 2;
    return false;
  }
  // A broker or proxy that refuses every transaction must not drain the outbox
  // into outbox_rejected. The row is at fault only if a checkpoint of the same
  // size commits without it. That also proves that no other relay published it.
  auto placeholder = checkpoint_of(source_, rows);
  auto& digit = placeholder.uids.front().front();
  digit = digit == '0' ? '1' : '0'; // so that it matches no row
  commit_without_rows(std::move(placeholder));
  return true;
}

void publisher::hold(const std::string& queue, const std::string& reason) {
  const bool was_held = held_.entries().contains(queue);
  if (!held_.hold(queue, reason, client::clock::now()))
    throw broker_error{
      fmt::format("more than {} queues are full or outside the token's scope",
                  held_queues::capacity)};
  if (!was_held)
    log_.warn(fmt::format("holding back the rows of queue \"{}\": {}",
                          excerpt(queue), reason));
}

} // namespace queen::ctl::outbox
