#include "actors/janitor/janitor_state.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/former_groups.hpp"
#include "actors/domain/stored_rows.hpp"
#include "config/ensure.hpp"

#include <algorithm>
#include <unordered_set>

namespace queen::actors {

using namespace domain;

namespace {

constexpr time_us second = 1000000;

// A step's budget is counted in jobs: partitions with a single message.
constexpr size_t jobs_per_partition = 4;
// Reading this many bytes of messages counts as examining one more job.
constexpr uint64_t bytes_per_job = 4 << 10;
// Of a partition that is erased in part, to learn the size of that part.
constexpr uint64_t counted_bytes_max = 4 << 20;
constexpr size_t leases_per_step = 256;
// The pause between steps while more is due.
constexpr time_us busy_interval = 10000;

// Most lease rows are erased by the last ack or the next claim. Few are left
// over, and they are not urgent.
constexpr time_us lease_scan_interval = 60 * second;
// A new leader extends leases by the maximum clock skew.
constexpr time_us lease_grace = 10 * second;
// The longest time between two scans of a queue's dead letters.
constexpr time_us dead_letter_scan_interval = 60 * second;

// A partition that keeps growing, or waits for a slow consumer group, is
// revisited after 1/16 of its oldest message's age. It is therefore examined a
// few hundred times in its life, however long that is.
constexpr time_us revisit_divisor = 16;
constexpr time_us pause_max = 3600 * second;

// A queue that is short of space is reviewed at this interval, or less often
// if its reviews would otherwise take over a tenth of the janitor's steps.
constexpr time_us review_interval = 15 * second;
constexpr time_us review_pause_per_step = 10 * busy_interval;

time_us shortest(time_us a, time_us b) {
  return a == 0 || (b != 0 && b < a) ? b : a;
}

void read_cursors(const persistence::store& store, queue_id queue,
                  partition_id partition, std::vector<group_progress>& groups) {
  for (auto& group : groups)
    group.cursor =
      read_row<cursor_record>(store, key::cursor(queue, group.name, partition));
}

/// When the last group finished the partition's job; 0 if that is unknown.
time_us job_finished_at(const partition_row& row,
                        const std::vector<group_progress>& groups) {
  auto at = row.cancelled_at;
  for (const auto& group : groups)
    if (group.cursor && group.cursor->end &&
        group.cursor->end->status != job_status::skipped)
      at = std::max(at, group.cursor->end->at);
  return at;
}

/// Whether the trim leaves nothing of a job that every group has finished.
bool empties_job(const trim_partition& trim, const partition_row& row,
                 const std::vector<group_progress>& groups) {
  return trim.rows_from == row.next && row.dead_letters == 0 &&
         !groups.empty() &&
         std::all_of(groups.begin(), groups.end(), [&](auto& group) {
           return group.cursor && group.cursor->cursor == row.next;
         });
}

// The tenant group reads the cursors again, and requests wait meanwhile.
size_t cost_of_partition(bool is_job, size_t groups) {
  return (is_job ? 1 : jobs_per_partition) + groups / 4;
}

void spend_budget(size_t& budget, uint64_t cost) {
  budget -= std::min<uint64_t>(budget, cost);
}

/// Fills in the size of the rows that the trim erases. Returns false if it had
/// to shorten the trim to bound the reading.
bool count_erased(const block_reader& blocks, const partition_row& row,
                  trim_partition& trim) {
  if (trim.rows_from == row.next)
    trim.erased_bytes = row.stored_bytes;
  if (trim.rows_from == row.next || trim.rows_from == row.rows_from)
    return true;
  bool complete = true;
  blocks.forward(row.rows_from, [&](const block_ptr& block) {
    if (block->end() > trim.rows_from)
      return false;
    trim.erased_bytes += stored_bytes_of(block);
    complete = trim.erased_bytes < counted_bytes_max;
    if (!complete)
      trim.rows_from = block->end();
    return complete;
  });
  return complete;
}

/// A push can move a partition in the retention index while a step reads it, so
/// the step may plan its trim twice. Both would subtract the same erased bytes.
void drop_repeated_trims(std::vector<effect>& effects) {
  std::unordered_set<partition_id> trimmed;
  std::erase_if(effects, [&](const effect& planned) {
    const auto* trim = std::get_if<trim_partition>(&planned);
    return trim && !trimmed.insert(trim->partition).second;
  });
}

} // namespace

time_us retention_policy::shortest_age() const {
  return shortest(max_age, consumed_age);
}

retention_policy retention_of(const queue_options& options) {
  retention_policy out;
  out.max_age = options.max_wait_time_seconds * second;
  if (options.retention_enabled) {
    out.max_age = shortest(out.max_age, options.retention_seconds * second);
    out.consumed_age = options.completed_retention_seconds * second;
  }
  out.dedup_window = recognised_seconds(options) * second;
  return out;
}

time_us dead_letter_max_age(const queue_options& options) {
  return options.retention_enabled ? options.retention_seconds * second : 0;
}

offset_t consumed_by_all(const std::vector<group_progress>& groups,
                         const partition_row& row, const block_reader& blocks) {
  auto consumed = groups.empty() ? row.cancelled_end : row.next;
  for (auto& group : groups)
    consumed = std::min(
      consumed, consumed_offset(group.subscription, group.cursor, row, blocks));
  return consumed;
}

offset_t first_leased(const std::vector<group_progress>& groups, time_us now) {
  offset_t first = UINT64_MAX;
  for (auto& group : groups)
    if (group.cursor && !group.cursor->lease_id.nil() &&
        group.cursor->expires_at + lease_grace > now)
      first = std::min(first, group.cursor->batch_start);
  return first;
}

trim_partition janitor_state::plan_trim(
  const block_reader& blocks, message_times& times, const partition_row& row,
  const retention_policy& policy, const std::vector<group_progress>& groups,
  time_us now) const {
  auto first_younger = [&](time_us age, offset_t from, offset_t to) {
    return times.first_after(now - age, from, to);
  };
  trim_partition out;
  out.next = row.next;
  out.upto = row.log_start;
  if (policy.max_age != 0)
    out.upto = first_younger(policy.max_age, out.upto, row.next);
  time_us readable_until = 0; // of a finished job
  if (policy.consumed_age != 0) {
    auto consumed = consumed_by_all(groups, row, blocks);
    const auto finished_at =
      policy.keeps_finished_jobs ? job_finished_at(row, groups) : 0;
    if (finished_at != 0 && consumed == row.next && consumed > out.upto)
      readable_until = finished_at + policy.consumed_age;
    // A dead job stays in counts and lists while it has a dead letter.
    if (readable_until > now || (readable_until != 0 && row.dead_letters != 0))
      --consumed;
    if (consumed > out.upto)
      out.upto = first_younger(policy.consumed_age, out.upto, consumed);
  }
  if (out.upto > row.log_start)
    out.newest_at = out.upto == row.next
                      ? row.last_at
                      : times.created_at(out.upto - 1).value_or(0);
  const auto erasable = std::min(out.upto, first_leased(groups, now));
  out.rows_from = row.rows_from;
  if (erasable > row.rows_from)
    out.rows_from = first_younger(policy.dedup_window, row.rows_from, erasable);

  // A trim only moves forward, and erases no row that can still be read.
  ENSURE(row.log_start <= out.upto && out.upto <= row.next);
  ENSURE(row.rows_from <= out.rows_from && out.rows_from <= out.upto);
  time_us revisit_at = INT64_MAX;
  auto consider = [&](offset_t oldest, time_us age) {
    const auto created_at = times.created_at(oldest);
    if (!created_at)
      return;
    auto backoff = (now - *created_at) / revisit_divisor;
    auto pause = std::max(interval_, std::min(backoff, pause_max));
    revisit_at = std::min(revisit_at, std::max(*created_at + age, now + pause));
  };
  if (out.upto < row.next)
    consider(out.upto, policy.shortest_age());
  if (readable_until > now && out.upto + 1 == row.next)
    revisit_at = policy.max_age == 0 ? readable_until
                                     : std::min(revisit_at, readable_until);
  if (out.rows_from < out.upto)
    consider(out.rows_from, policy.dedup_window);
  out.list_at = revisit_at - policy.shortest_age();
  return out;
}

janitor_state::janitor_state(const persistence::store& store, time_us interval,
                             time_us now, uint32_t partitions_per_step,
                             uint32_t rows_per_step)
  : store_(store), interval_(interval),
    partitions_per_step_(partitions_per_step), rows_per_step_(rows_per_step),
    next_step_(now) {
  const auto rows = scan_prefix(store_, key::all_queues());
  for (; rows->valid(); rows->next())
    configure(stored_row<queue_record>(rows->value()), now, false);
}

/// `changed`: the record was just written, not loaded.
void janitor_state::configure(const queue_record& record, time_us now,
                              bool changed) {
  const auto& options = record.options;
  queue state{record, retention_of(options), now};
  state.unordered = options.unordered;
  state.idle_age = options.idle_partition_seconds * second;
  state.next_idle_scan = state.idle_age != 0 ? now : INT64_MAX;
  state.needs_accounts =
    state.idle_age != 0 || options.unordered || options.max_stored_bytes != 0;
  state.bytes_max = options.max_stored_bytes;
  if (const auto known = queues_.find(record.id);
      known != queues_.end() && known->second.policy == state.policy)
    state.pass = known->second.pass;
  else
    state.pass.running = changed;
  if (state.policy.shortest_age() == 0 && !state.needs_accounts)
    queues_.erase(record.id);
  else
    queues_[record.id] = std::move(state);
}

void janitor_state::applied(const applied_entry& entry, time_us now) {
  for (auto& record : entry.queues)
    configure(record, now, true);
  for (auto id : entry.erased_queues)
    queues_.erase(id);
  for (auto id : entry.queues_with_idle)
    if (auto found = queues_.find(id);
        found != queues_.end() && found->second.idle_age != 0)
      found->second.next_idle_scan = now;
}

std::vector<effect> janitor_state::step(time_us now) {
  std::vector<effect> out;
  bool more = expire_rows(now, out);
  if (next_lease_scan_ <= now)
    more = expire_leases(now, out) || more;
  // Round robin: a queue that exhausts the budget goes last in the next step.
  size_t budget = partitions_per_step_ * jobs_per_partition;
  auto current = queues_.lower_bound(next_queue_);
  for (size_t i = 0; !retention_held_ && i < queues_.size(); ++i, ++current) {
    if (current == queues_.end())
      current = queues_.begin();
    if (!serve_queue(current->first, current->second, now, budget, out)) {
      next_queue_ = current->first + 1;
      more = true;
      break;
    }
  }
  drop_repeated_trims(out);
  next_step_ = now + (more ? std::min(busy_interval, interval_) : interval_);
  return out;
}

void janitor_state::scan_again(queue_id id) {
  if (const auto found = queues_.find(id); found != queues_.end())
    found->second.next_scan = found->second.next_hidden_scan = 0;
}

void janitor_state::step_soon(time_us now) {
  next_step_ = std::min(next_step_, now + busy_interval);
}

// From the level at which the queue-filling alert starts.
bool janitor_state::is_short_of_space(const queue& state,
                                      const queue_accounts& accounts) const {
  return disk_full_ ||
         (state.bytes_max != 0 &&
          accounts.stored_bytes >= state.bytes_max - state.bytes_max / 5);
}

/// Returns false if the queue has more that is due.
bool janitor_state::serve_queue(queue_id id, queue& state, time_us now,
                                size_t& budget,
                                std::vector<effect>& out) const {
  if (state.next_dead_letter_scan <= now &&
      !scan_dead_letters(id, state, now, budget, out))
    return false;
  if (state.next_scan > now && state.next_idle_scan > now &&
      !is_review_due(state, now))
    return true;
  // Nothing is erased during a survey, so it counts every row exactly once.
  const auto accounts = read_row<queue_accounts>(store_, key::accounts(id))
                          .value_or(queue_accounts{});
  if (accounts.needs_survey()) {
    out.emplace_back(survey_queue{id});
    return false;
  }
  state.policy.keeps_finished_jobs = !is_short_of_space(state, accounts);
  if (state.next_idle_scan <= now && !scan_idle(id, state, now, budget, out))
    return false;
  if (state.policy.shortest_age() == 0)
    return state.next_scan > now ||
           scan_hidden(id, state, accounts.counts_bytes, now, budget, out);
  erase_partitions removal{state.record.tenant, id, {}};
  const bool scanned =
    state.next_scan > now ||
    scan_queue(id, state, accounts.counts_bytes, now, budget, out, removal);
  if (!removal.partitions.empty())
    out.emplace_back(std::move(removal));
  if (!scanned)
    return false;
  return !is_review_due(state, now) ||
         review_queue(id, state, accounts, now, budget, out);
}

// -- dead letters -------------------------------------------------------------

/// Returns false if the budget ran out.
bool janitor_state::scan_dead_letters(queue_id id, queue& state, time_us now,
                                      size_t& budget,
                                      std::vector<effect>& out) const {
  const auto max_age = dead_letter_max_age(state.record.options);
  if (max_age == 0) {
    state.next_dead_letter_scan = INT64_MAX;
    return true;
  }
  // A dead letter whose entry is in flight has a stamp before `now`.
  state.next_dead_letter_scan =
    now + std::min(max_age, dead_letter_scan_interval);
  erase_dead_letters expired;
  bool complete = true;
  const auto prefix = key::dead_letter_ages_of(id);
  const auto rows = store_.scan_index(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid() && complete; rows->next()) {
    dead_letter_ref letter;
    time_us failed_at = 0;
    if (!key::parse_dead_letter_age(rows->key(), letter.queue, failed_at,
                                    letter.id))
      continue;
    // The index is read again until the deletion has been applied.
    state.next_dead_letter_scan =
      std::min(state.next_dead_letter_scan, failed_at + max_age);
    if (failed_at + max_age > now)
      break;
    complete = budget != 0;
    if (complete)
      expired.dead_letters.push_back(letter);
    spend_budget(budget, jobs_per_partition); // apply reads its payload
  }
  if (!expired.dead_letters.empty())
    out.emplace_back(std::move(expired));
  return complete;
}

// -- idle partitions ----------------------------------------------------------

// The tenant group leaves out partitions that are in use, so the index is read
// again until nothing in it is due.
bool janitor_state::scan_idle(queue_id id, queue& state, time_us now,
                              size_t& budget, std::vector<effect>& out) const {
  erase_partitions removal{state.record.tenant, id, {}};
  const auto groups = groups_of(state, now);
  const auto cost = 1 + groups.size() / 8; // their cursors
  // A lease may have been granted while its messages were being erased.
  const auto is_leased = [&](partition_id partition) {
    return std::any_of(groups.begin(), groups.end(), [&](auto& group) {
      const auto cursor =
        read_row<cursor_record>(store_, key::cursor(id, group.name, partition));
      return cursor && has_live_lease(*cursor, now);
    });
  };
  const auto prefix = key::idle_index_of(id);
  const auto rows = store_.scan_index(prefix, key::prefix_end(prefix));
  state.next_idle_scan = INT64_MAX;
  for (rows->seek(prefix); rows->valid(); rows->next()) {
    queue_id queue = 0;
    time_us last_at = 0;
    partition_id partition = 0;
    if (!key::parse_idle_index(rows->key(), queue, last_at, partition))
      continue;
    state.next_idle_scan =
      std::min(state.next_idle_scan, last_at + state.idle_age);
    if (last_at + state.idle_age > now || budget == 0)
      break;
    spend_budget(budget, cost);
    auto row = stored_blocks{store_, id, partition}.row();
    if (row && row->listed_idle && row->last_at == last_at &&
        !is_leased(partition))
      removal.partitions.push_back(
        {partition, std::move(row->name), row->next});
  }
  if (!removal.partitions.empty())
    out.emplace_back(std::move(removal));
  return budget > 0;
}

// -- messages -----------------------------------------------------------------

// A recreated queue waits for its former groups only briefly, because they may
// be gone for good. `mark_expiries` reports what they lose afterwards.
std::vector<group_progress> janitor_state::groups_of(const queue& state,
                                                     time_us now) const {
  // In this order: a returning group's subscription replaces its mark.
  const auto former =
    now - state.record.created_at < former_groups::retention_us
      ? former_groups::list(store_, state.record, now)
      : std::vector<std::string>{};
  auto readers = readers_of(store_, state.record);
  for (const auto& name : former)
    readers.try_emplace(name);
  std::vector<group_progress> out;
  for (auto& [name, subscription] : readers)
    out.push_back({name, std::move(subscription), std::nullopt});
  return out;
}

/// Returns false if the budget ran out before all due partitions were examined.
/// `removal` gets the jobs that can go in the entry of their trim.
bool janitor_state::scan_queue(queue_id id, queue& state, bool counts_bytes,
                               time_us now, size_t& budget,
                               std::vector<effect>& out,
                               erase_partitions& removal) const {
  auto groups = groups_of(state, now);
  auto prefix = key::retention_index_of(id);
  auto rows = store_.scan_index(prefix, key::prefix_end(prefix));
  auto min_age = state.policy.shortest_age();
  auto next = now; // lower bound for later index entries
  for (rows->seek(prefix); rows->valid(); rows->next()) {
    queue_id queue = 0;
    time_us since = 0;
    partition_id partition = 0;
    if (!key::parse_retention_index(rows->key(), queue, since, partition))
      continue;
    if (since + min_age > now) {
      next = std::min(next, since);
      break;
    }
    if (budget == 0)
      return false;
    spend_budget(budget, cost_of_partition(state.unordered, groups.size()));
    stored_blocks blocks{store_, id, partition};
    auto row = blocks.row();
    if (!row)
      continue;
    read_cursors(store_, id, partition, groups);
    message_times times{blocks, *row};
    auto trim = plan_trim(blocks, times, *row, state.policy, groups, now);
    spend_budget(budget, times.bytes_read() / bytes_per_job);
    trim.queue = id;
    trim.partition = partition;
    if (counts_bytes && !count_erased(blocks, *row, trim)) {
      trim.list_at = now - min_age;
      out.push_back(trim);
      return false;
    }
    if (trim.rows_from < row->next)
      spend_budget(budget, trim.erased_bytes / bytes_per_job);
    next = std::min(next, trim.list_at);
    out.push_back(trim);
    if (state.unordered && state.idle_age != 0 &&
        row->last_at + state.idle_age <= now && empties_job(trim, *row, groups))
      removal.partitions.push_back(
        {partition, std::move(row->name), row->next});
  }
  state.next_scan = std::max(next + min_age, now + interval_);
  return true;
}

bool janitor_state::is_review_due(const queue& state, time_us now) const {
  return state.policy.shortest_age() != 0 &&
         (state.pass.running ||
          (state.pass.next_at <= now && (disk_full_ || state.bytes_max != 0)));
}

/// Trims the partitions that can be trimmed ahead of their next visit, and
/// brings forward the visits that are planned too late. Returns false if the
/// budget ran out.
bool janitor_state::review_queue(queue_id id, queue& state,
                                 const queue_accounts& accounts, time_us now,
                                 size_t& budget,
                                 std::vector<effect>& out) const {
  auto& pass = state.pass;
  if (!pass.running && !is_short_of_space(state, accounts)) {
    pass.next_at = now + review_interval;
    return true;
  }
  pass.running = true;
  ++pass.steps;
  const auto min_age = state.policy.shortest_age();
  auto groups = groups_of(state, now);
  const auto prefix = key::retention_index_of(id);
  const auto rows = store_.scan_index(prefix, key::prefix_end(prefix));
  // `scan_queue` has the earlier entries, and may have trimmed them in `out`.
  const auto not_due =
    key::retention_index(id, std::max<time_us>(now - min_age + 1, 0), 0);
  for (rows->seek(std::max(not_due.str(), pass.from)); rows->valid();
       rows->next()) {
    pass.from = rows->key();
    if (budget == 0)
      return false;
    spend_budget(budget, cost_of_partition(state.unordered, groups.size()));
    queue_id queue = 0;
    time_us since = 0;
    partition_id partition = 0;
    if (!key::parse_retention_index(rows->key(), queue, since, partition))
      continue;
    const stored_blocks blocks{store_, id, partition};
    const auto row = blocks.row();
    if (!row)
      continue;
    read_cursors(store_, id, partition, groups);
    message_times times{blocks, *row};
    auto trim = plan_trim(blocks, times, *row, state.policy, groups, now);
    spend_budget(budget, times.bytes_read() / bytes_per_job);
    if (trim.upto == row->log_start && trim.rows_from == row->rows_from &&
        trim.list_at >= since)
      continue;
    trim.queue = id;
    trim.partition = partition;
    if (accounts.counts_bytes && !count_erased(blocks, *row, trim))
      trim.list_at = now - min_age; // `scan_queue` erases the rest
    if (trim.rows_from < row->next)
      spend_budget(budget, trim.erased_bytes / bytes_per_job);
    state.next_scan = std::min(state.next_scan, trim.list_at + min_age);
    out.emplace_back(trim);
  }
  const auto pause =
    std::max(review_interval, pass.steps * review_pause_per_step);
  pass = {};
  pass.next_at = now + pause;
  return true;
}

/// For a queue without retention: erases the rows of messages that an earlier
/// retention has hidden, which would otherwise keep the queue full. Partitions
/// keep their place in the index, in case retention is enabled again.
bool janitor_state::scan_hidden(queue_id id, queue& state, bool counts_bytes,
                                time_us now, size_t& budget,
                                std::vector<effect>& out) const {
  const auto prefix = key::retention_index_of(id);
  const auto rows = store_.scan_index(prefix, key::prefix_end(prefix));
  auto groups = groups_of(state, now);
  for (rows->seek(std::max(prefix, state.hidden_from)); rows->valid();
       rows->next()) {
    state.hidden_from = rows->key();
    if (budget == 0)
      return false;
    --budget;
    queue_id queue = 0;
    time_us since = 0;
    partition_id partition = 0;
    if (!key::parse_retention_index(rows->key(), queue, since, partition))
      continue;
    const stored_blocks blocks{store_, id, partition};
    const auto row = blocks.row();
    if (!row || row->rows_from == row->log_start)
      continue;
    read_cursors(store_, id, partition, groups);
    message_times times{blocks, *row};
    auto trim = plan_trim(blocks, times, *row, state.policy, groups, now);
    trim.queue = id;
    trim.partition = partition;
    trim.list_at = since;
    const bool complete = !counts_bytes || count_erased(blocks, *row, trim);
    if (trim.rows_from > row->rows_from)
      out.emplace_back(trim);
    if (!complete)
      return false;
    if (trim.rows_from < trim.upto)
      state.next_hidden_scan = std::min(
        state.next_hidden_scan, times.created_at(trim.rows_from).value_or(now) +
                                  state.policy.dedup_window);
    spend_budget(budget,
                 (times.bytes_read() + trim.erased_bytes) / bytes_per_job);
  }
  state.hidden_from.clear();
  state.next_scan =
    std::max(std::exchange(state.next_hidden_scan, INT64_MAX), now + interval_);
  return true;
}

// -- expiry -------------------------------------------------------------------

/// Returns true if more is due than one entry erases.
bool janitor_state::expire_rows(time_us now, std::vector<effect>& out) const {
  auto prefix = key::expiry_index_prefix();
  auto rows = store_.scan_index(prefix, key::expiry_index(now + 1, ""));
  rows->seek(prefix);
  if (!rows->valid())
    return false;
  out.push_back(domain::end_rows{rows_per_step_});
  // An index entry with a value stands for many rows of a deleted queue.
  for (uint32_t i = 0;
       i < rows_per_step_ && rows->valid() && rows->value().empty(); ++i)
    rows->next();
  return rows->valid();
}

/// Returns true if the scan has not reached the end of the table.
bool janitor_state::expire_leases(time_us now, std::vector<effect>& out) {
  auto prefix = key::all_leases();
  auto rows = store_.scan_index(prefix, key::prefix_end(prefix));
  rows->seek(std::max(prefix, lease_position_));
  for (size_t i = 0; i < leases_per_step && rows->valid(); ++i, rows->next()) {
    domain::end_lease end;
    auto row = stored_row<lease_row>(rows->value());
    if (!key::parse_lease(rows->key(), end.lease, end.partition))
      continue;
    auto cursor = read_row<cursor_record>(
      store_, key::cursor(row.queue, row.group, end.partition));
    if (!cursor || cursor->lease_id != end.lease ||
        cursor->expires_at + lease_grace <= now)
      out.push_back(end);
  }
  bool more = rows->valid();
  lease_position_ = more ? std::string{rows->key()} : std::string{};
  next_lease_scan_ = more ? now : now + lease_scan_interval;
  return more;
}

} // namespace queen::actors
