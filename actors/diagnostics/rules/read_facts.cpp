// Collects diagnostic facts from a tenant's committed rows.

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/dead_letter/dead_jobs.hpp"
#include "actors/dead_letter/inbox_conflict.hpp"
#include "actors/diagnostics/rules/facts.hpp"
#include "actors/diagnostics/rules/later_copies.hpp"
#include "actors/diagnostics/rules/partition_sample.hpp"
#include "actors/diagnostics/rules/queue_size.hpp"
#include "actors/diagnostics/rules/retention_off.hpp"
#include "actors/diagnostics/rules/wording.hpp"
#include "actors/domain/former_groups.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/flow/flow_holds.hpp"
#include "actors/janitor/expiry_marks.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/protocol/events.hpp"
#include "actors/query/explanation.hpp"
#include "actors/query/queue_view.hpp"
#include "actors/query/signature.hpp"
#include "actors/query/waiting_count.hpp"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

namespace queen::actors::diagnostics {

using namespace domain;
using persistence::store;

namespace {

constexpr time_us minute_us = 60'000'000, hour_us = 60 * minute_us,
                  day_us = 24 * hour_us;
constexpr time_us late_after = 5 * minute_us;

/// When the audit log last recorded a seek or deletion of each consumer group.
class group_moves {
public:
  group_moves(const store& store, const uuid& tenant, size_t events_max) {
    const auto prefix =
      key::kv_of(events::storage_tenant(tenant), events::kv_namespace);
    const auto end = key::prefix_end(prefix);
    const auto rows = store.scan(prefix, end);
    for (rows->seek_for_prev(end); rows->valid(); rows->prev()) {
      const auto event = events::read(rows->key().substr(prefix.size()),
                                      stored_row<kv_row>(rows->value()).value);
      if (!event || events_max-- == 0) {
        unknown_until_ = event ? event->at : INT64_MAX;
        return;
      }
      if (event->kind == "moved" || event->kind == "deleted")
        newest_.try_emplace({event->queue, event->group}, event->at);
    }
  }

  /// The latest time at which the group may have moved; -1 if there is none.
  time_us last_move(const std::string& queue, const std::string& group) const {
    const auto moved_in = [&](const std::string& scope) -> time_us {
      const auto found = newest_.find({scope, group});
      return found == newest_.end() ? -1 : found->second;
    };
    return std::max({unknown_until_, moved_in(queue), moved_in({})});
  }

private:
  // By queue and group. An empty queue stands for all of them.
  std::map<std::pair<std::string, std::string>, time_us> newest_;
  time_us unknown_until_ = -1;
};

/// Whether all pending messages are replays that are meant for other groups.
bool awaits_only_foreign_replays(const store& store, const queue_record& queue,
                                 const std::string& group,
                                 const queries::position& position) {
  const stored_blocks blocks{store, queue.id, position.partition};
  const auto accepts_none_below = [&](offset_t end) {
    return count_waiting(group_filter{group}, blocks,
                         {queue.name, position.name}, position.oldest, end)
             .count == 0;
  };
  // The first message usually decides.
  return accepts_none_below(position.oldest + 1) &&
         accepts_none_below(position.next);
}

class fact_reader {
public:
  fact_reader(const store& store, const row_limits& limits, size_t groups,
              facts& out)
    : store_(store), limits_(limits), partitions_left_(limits.partitions),
      groups_left_(groups),
      reserve_(limits.partitions / 2 / std::max<size_t>(groups, 1)),
      copies_(store, limits.later_messages, limits.later_bytes), out_(out) {}

  void read(const queue_record& queue, queue_readers readers);
  void read_timers(const uuid& tenant);

private:
  void sample(const queries::queue_view& view, const queue_record& queue,
              group_facts& out, const queries::position_visitor& visit);
  std::optional<group_facts>
  read_group(const queries::queue_view& view, const queue_record& queue,
             const std::string& name, const group_record& newest,
             const queries::position_visitor& on_pending = {});
  void examine_late(const queue_record& queue,
                    const std::optional<group_record>& subscription,
                    const queries::position& position, group_facts& out) const;
  void read_unread(const queries::queue_view& view, const queue_record& queue);
  void read_expiries(const queue_record& queue, const queue_readers& readers);
  time_us last_move(const queue_record& queue, const std::string& group);
  void read_dead_letters(const queue_record& queue,
                         const queue_readers& readers);
  std::set<uuid> dead_jobs(const queue_record& queue,
                           const std::vector<dead_letter_row>& letters) const;

  const store& store_;
  row_limits limits_;
  size_t partitions_left_, groups_left_;
  size_t reserve_; // of partitions, for each group that has not been read yet
  std::optional<group_moves> moves_; // read at the first use
  later_copies copies_;
  facts& out_;
};

void fact_reader::read(const queue_record& queue, queue_readers readers) {
  const queries::queue_view view{store_, out_.now, queue, std::move(readers)};
  group_record newest;
  for (auto& [name, subscription] : view.readers())
    if (subscription && subscription->created_at > newest.created_at)
      newest = *subscription;
  for (auto& [name, subscription] : view.readers())
    if (auto group = read_group(view, queue, name, newest))
      out_.groups.push_back(std::move(*group));
  if (view.readers().empty())
    read_unread(view, queue);
  read_expiries(queue, view.readers());
  read_dead_letters(queue, view.readers());
  if (auto workflow = read_workflow(store_, out_.now, queue, view)) {
    out_.complete = out_.complete && workflow->complete;
    out_.workflows.push_back(std::move(*workflow));
  }
}

/// Visits pending positions within the group's share of the limits, and fills
/// in the group's counts.
void fact_reader::sample(const queries::queue_view& view,
                         const queue_record& queue, group_facts& out,
                         const queries::position_visitor& visit) {
  const auto reserved = std::min(partitions_left_, --groups_left_ * reserve_);
  const auto limit =
    std::min(partitions_left_ - reserved, limits_.partitions_per_group);
  const auto count = [&](const queries::position& position) {
    ++out.partitions;
    partitions_left_ -= std::min<size_t>(partitions_left_, 1);
    if (position.pending() == 0)
      return;
    ++out.behind;
    out.pending += position.pending();
    out_.complete = out_.complete && !position.approximate;
    visit(position);
  };
  const bool unordered = queue.options.unordered;
  if (const auto source = view.find_tally(out.group)) {
    // Of a job queue, the rules ask only whether none or all are late.
    view.sample_pending(
      out.group, unordered ? std::min(limit, limits_.late_per_group) : limit,
      count);
    const auto& sums = source->view.sums(source->reader);
    const bool saw_all = out.behind >= sums.behind;
    if (out.late != 0 && out.late == out.behind)
      out.late = sums.behind;
    out_.complete =
      out_.complete && !source->approximate &&
      (unordered || saw_all || out.late == 0 || out.late == sums.behind);
    out.partitions = source->view.tally().partitions;
    out.behind = sums.behind;
    out.pending = sums.pending;
    return;
  }
  const auto ranges = unordered
                        ? sample_partitions(store_, queue.id, limit)
                        : std::vector<queries::partition_range>{{0, limit}};
  for (auto range : ranges)
    queries::each_position(store_, out_.now, queue, out.group,
                           view.subscription(out.group), count, range);
  out_.complete = out_.complete && ranges.size() == 1 && out.partitions < limit;
}

/// Returns nothing if no message is waiting for the group.
std::optional<group_facts>
fact_reader::read_group(const queries::queue_view& view,
                        const queue_record& queue, const std::string& name,
                        const group_record& newest,
                        const queries::position_visitor& on_pending) {
  const auto subscription = view.subscription(name);
  group_facts out;
  out.queue = queue.name;
  out.group = name;
  out.paused = subscription && subscription->paused;
  out.blocks_retention = queue.options.retention_enabled &&
                         queue.options.completed_retention_seconds != 0;
  out.unordered = queue.options.unordered;
  out.max_age_us = retention_of(queue.options).max_age;
  out.expired_at = last_expiry(store_, queue, name, out_.now);
  out.has_flow_policy = store_.get(key::flow(queue.id, name)).has_value();
  int64_t longest_retry_us = 0;
  uint64_t visited = 0, foreign = 0;
  auto visit = [&](const queries::position& position) {
    if (on_pending)
      on_pending(position);
    if (visited++ == foreign)
      foreign += awaits_only_foreign_replays(store_, queue, name, position);
    const auto pushed_at =
      out_.now - queries::lag_us(store_, out_.now, queue.id, position);
    if (out.oldest == 0 || pushed_at < out.oldest) {
      out.oldest = pushed_at;
      out.oldest_partition = position.name;
      out.oldest_holder =
        position.leased ? std::optional{position.cursor.worker} : std::nullopt;
    }
    const auto retry_us =
      queries::retrying_us(queue.options, position, out_.now - pushed_at);
    longest_retry_us = std::max(longest_retry_us, retry_us);
    if (retry_us >= late_after && !position.cursor.last_error.empty())
      ++out.retry_errors[position.cursor.last_error];
    if (queries::overdue_us(queue.options, out_.now, position,
                            out_.now - pushed_at) < late_after)
      return;
    if (out.late++ < limits_.late_per_group)
      examine_late(queue, subscription, position, out);
  };
  sample(view, queue, out, visit);
  if (longest_retry_us >= late_after)
    out.failing_us =
      queries::failing_us(store_, out_.now, queue.id, name, longest_retry_us);
  if (out.unordered && out.late > 0)
    if (const auto idle_us =
          queries::failing_us(store_, out_.now, queue.id, name, late_after);
        idle_us < late_after)
      out.completed_at = out_.now - idle_us;
  // Groups of one deployment subscribe at about the same time.
  if (subscription &&
      newest.created_at > subscription->created_at + minute_us &&
      std::abs(newest.created_at - out.oldest) < day_us)
    out.newer_group = newest.group;
  if (out.behind <= foreign)
    return std::nullopt;
  // A subscription that a seek has created has no time of its own.
  if (awaits_first_pop(subscription))
    out.subscribed_at = std::max<time_us>(0, last_move(queue, name));
  else if (subscription)
    out.subscribed_at = subscription->created_at;
  out.subscribes_by_labels =
    labelled_subscription(store_, queue.tenant, queue.name, labels_of(queue),
                          name)
      .has_value();
  return out;
}

void fact_reader::examine_late(const queue_record& queue,
                               const std::optional<group_record>& subscription,
                               const queries::position& position,
                               group_facts& out) const {
  auto held = queries::hold_of(store_, out_.now, queue, subscription, position);
  if (!held)
    return;
  ++out.held[held->reason];
  if (out.has_flow_policy)
    out.late_partitions.push_back(position.name);
  out.held_until = std::max(out.held_until, held->until);
  // The delivery that is currently leased does not count as a redelivery.
  uint32_t current_delivery = position.leased ? 1 : 0;
  if (position.cursor.cursor < position.cursor.seen_below &&
      position.cursor.redeliveries > current_delivery)
    ++out.redelivered;
  if (!position.cursor.last_error.empty())
    ++out.errors[signature_of(position.cursor.last_error)];
  const auto& cursor = position.cursor;
  if (!out.unordered && (cursor.retries > 0 || !cursor.last_error.empty()) &&
      (!out.failing || cursor.redeliveries > out.failing->attempts))
    out.failing =
      failing_partition{position.name, cursor.last_error, cursor.redeliveries};
}

// An ordered queue that has stopped growing may be a log that needs no reader.
void fact_reader::read_unread(const queries::queue_view& view,
                              const queue_record& queue) {
  bool grows = false;
  const auto reader =
    read_group(view, queue, std::string{queue_mode_group}, {},
               [&](const queries::position& position) {
                 grows = grows || out_.now - position.last_at < hour_us;
               });
  if (!reader || reader->oldest == 0)
    return;
  if (reader->late != 0)
    out_.possible_default_groups.push_back(*reader);
  unread_facts out{queue.name, reader->pending, reader->oldest};
  out.max_age_us = reader->max_age_us;
  if (out.max_age_us != 0 && out_.now - out.oldest >= out.max_age_us / 2)
    out_.unread_expiring.push_back(out);
  if (out_.now - out.oldest <= hour_us)
    return;
  if (grows)
    out_.unread.push_back(std::move(out));
  else if (queue.options.unordered)
    out_.unread_jobs.push_back(std::move(out));
}

void fact_reader::read_expiries(const queue_record& queue,
                                const queue_readers& readers) {
  // The default group has the losses from before the queue's first group.
  std::map<std::string, bool> is_former{{std::string{queue_mode_group}, false}};
  for (const auto& [group, subscription] : readers)
    is_former.try_emplace(group, false);
  for (const auto& group : former_groups::list(store_, queue, out_.now))
    is_former.try_emplace(group, true);
  for (const auto& [group, former] : is_former)
    if (const auto last = last_expiry(store_, queue, group, out_.now))
      out_.expiries.push_back({queue.name, group, last, former});
}

time_us fact_reader::last_move(const queue_record& queue,
                               const std::string& group) {
  if (!moves_)
    moves_.emplace(store_, queue.tenant, limits_.audit_events);
  return moves_->last_move(queue.name, group);
}

/// The ids of the letters that a retry of their group's dead jobs would replay.
std::set<uuid>
fact_reader::dead_jobs(const queue_record& queue,
                       const std::vector<dead_letter_row>& letters) const {
  std::map<std::string, std::vector<queries::found_dead_letter>> by_group;
  for (const auto& row : letters) {
    auto& letter = by_group[row.group].emplace_back();
    letter.ref.queue = queue.id;
    letter.queue = queue.name;
    letter.row = row;
  }
  replay_dead_letters retry;
  retry.tenant = queue.tenant;
  retry.queue = queue.name;
  std::set<uuid> ids;
  for (auto& [group, own] : by_group) {
    retry.group = group;
    queries::keep_dead_jobs(store_, out_.now, retry, own);
    for (const auto& letter : own)
      ids.insert(letter.row.id);
  }
  return ids;
}

// Dead letter ids start with the failure time, so the scan runs backwards.
void fact_reader::read_dead_letters(const queue_record& queue,
                                    const queue_readers& readers) {
  const auto is_old = [&](const dead_letter_row& row) {
    return out_.now - row.failed_at > day_us;
  };
  std::vector<dead_letter_row> letters;
  auto prefix = key::dead_letters_of(queue.id);
  auto end = key::prefix_end(prefix);
  auto cursor = store_.scan(prefix, end);
  size_t scanned = 0, scanned_old = 0;
  bool is_truncated = false;
  for (cursor->seek_for_prev(end); cursor->valid(); cursor->prev()) {
    auto row = stored_row<dead_letter_row>(store_, cursor->value());
    if (is_old(row) ? scanned_old++ == limits_.old_dead_letters_per_queue
                    : scanned++ == limits_.dead_letters_per_queue) {
      is_truncated = true;
      out_.complete = false;
      break;
    }
    row.payload.clear();
    row.headers.clear();
    letters.push_back(row); // a copy, which does not keep their capacity
  }
  const auto dead =
    queue.options.unordered ? dead_jobs(queue, letters) : std::set<uuid>{};
  const auto copies = queue.options.unordered ? later_copies::outcome{}
                                              : copies_.find(queue.id, letters);
  std::map<std::tuple<bool, std::string, std::string>, dead_letter_facts>
    summaries;
  for (const auto& row : letters) {
    auto& summary =
      summaries[{is_old(row), row.group, signature_of(row.error)}];
    if (summary.count == 0)
      summary.last_error = excerpt(row.error.substr(0, row.error.find('\n')));
    summary.last = std::max(summary.last, row.failed_at);
    summary.first = summary.count++ == 0
                      ? row.failed_at
                      : std::min(summary.first, row.failed_at);
    const bool is_timer = row.group == timer_group;
    summary.has_receiver = is_timer || readers.contains(row.group);
    summary.are_jobs = queue.options.unordered && !is_timer;
    summary.not_dead += summary.are_jobs && !dead.contains(row.id);
    summary.copied += copies.found.contains(row.id);
    summary.inbox_conflicts += queries::is_inbox_conflict(row.error);
    if (queue.options.unordered || is_timer)
      continue;
    // The replay also takes earlier dead letters that the scan did not reach.
    summary.rewound +=
      last_move(queue, row.group) >= (is_truncated ? 0 : row.failed_at);
    summary.may_be_copied = summary.may_be_copied ||
                            copies.unknown.contains(row.id) ||
                            (is_truncated && is_old(row) == (scanned_old != 0));
  }
  for (auto& [identity, summary] : summaries) {
    summary.queue = queue.name;
    std::tie(std::ignore, summary.group, summary.error) = identity;
    auto& list =
      std::get<bool>(identity) ? out_.old_dead_letters : out_.dead_letters;
    list.push_back(std::move(summary));
  }
}

// The index is ordered by due time, so the most overdue timers come first.
void fact_reader::read_timers(const uuid& tenant) {
  std::map<std::string, timer_facts> queues;
  auto prefix = key::timers_due();
  auto cursor = store_.scan(prefix, key::timers_due_from(out_.now + hour_us));
  // The timers of a full queue stay at the front of the index. Their keys are
  // cheap to read, and show that they are overdue.
  constexpr size_t keys_per_row = 100;
  size_t keys = 0, rows = 0;
  for (cursor->seek(prefix); cursor->valid(); cursor->next()) {
    if (keys++ == keys_per_row * limits_.timers || rows == limits_.timers) {
      out_.complete = false;
      break;
    }
    time_us due = 0;
    uuid owner;
    std::string queue, name;
    if (!key::parse_timer_due(cursor->key(), due, owner, queue, name) ||
        owner != tenant)
      continue;
    const bool overdue = out_.now - due > minute_us;
    if (const auto known = queues.find(queue);
        overdue && known != queues.end() &&
        known->second.error == queue_full_message(queue)) {
      ++known->second.overdue;
      continue;
    }
    ++rows;
    auto timer =
      read_row<timer_record>(store_, key::timer(tenant, queue, name));
    if (!timer || timer->deliver_at != due)
      continue;
    const bool rejected = timer->attempts > 0;
    if (!overdue && !rejected)
      continue;
    auto& summary = queues[queue];
    summary.queue = queue;
    summary.overdue += overdue;
    summary.rejected += rejected;
    summary.due = summary.due == 0 ? due : std::min(summary.due, due);
    if (rejected)
      summary.error = timer->last_error;
  }
  for (auto& [queue, summary] : queues)
    out_.timers.push_back(std::move(summary));
}

// A key's only partition does not wait while it is leased, yet an empty bucket
// delays its next message.
bool is_held(const key_flow& key) {
  return key.usage.held_by == hold_reason::rate_limit ||
         (key.usage.held_by != hold_reason::ready && key.waiting > 0);
}

} // namespace

void read_facts(const store& store, const uuid& tenant,
                const row_limits& limits, facts& out) {
  const auto queues = queries::queues_of(store, tenant);
  std::vector<queue_readers> readers;
  size_t groups = 0;
  for (auto& queue : queues)
    groups += std::max<size_t>(
      1, readers.emplace_back(readers_of(store, queue)).size());
  std::map<std::string, size_t> queues_by_group;
  for (const auto& of_queue : readers)
    for (const auto& [group, subscription] : of_queue)
      ++queues_by_group[group];
  fact_reader reader{store, limits, groups, out};
  for (size_t i = 0; i < queues.size(); ++i)
    reader.read(queues[i], std::move(readers[i]));
  for (auto& group : out.groups)
    group.reads_other_queues = queues_by_group[group.group] > 1;
  reader.read_timers(tenant);
  auto restored_at = read_row<uint64_t>(store, key::meta(restored_at_row));
  if (!restored_at) // below level 10, only the first version has that time
    restored_at = read_row<uint64_t>(store, key::meta(versions_from_row));
  out.restored_at = static_cast<time_us>(restored_at.value_or(0));
  for (auto& workflow : read_workflows_without_queue(store, out.now, tenant)) {
    out.complete = out.complete && workflow.complete;
    out.workflows.push_back(std::move(workflow));
  }
  auto deleted = read_deleted_declarations(store, out.now, tenant);
  out.deletions = std::move(deleted.queues);
  out.complete = out.complete && deleted.complete;
  out.sizes = read_sizes(store, out.now, queues, limits);
  std::ranges::copy_if(queues, std::back_inserter(out.retention_off),
                       is_retention_off);
  auto reported = read_outboxes(store, out.now, tenant);
  out.outboxes = std::move(reported.outboxes);
  out.complete = out.complete && reported.complete;
}

void confirm_default_groups(
  facts& out, const std::function<bool(const group_facts&)>& has_popped) {
  std::set<std::string> queues;
  for (auto& group : std::exchange(out.possible_default_groups, {}))
    if (has_popped(group)) {
      queues.insert(group.queue);
      out.groups.push_back(std::move(group));
    }
  for (auto* unread : {&out.unread, &out.unread_jobs, &out.unread_expiring})
    std::erase_if(*unread, [&](const unread_facts& queue) {
      return queues.contains(queue.queue);
    });
}

// The keys are listed by their number of waiting partitions, highest first.
bool omits_waiting_keys(const flow_reply& view) {
  return view.keys.size() >= flow_holds::keys_max &&
         view.keys.back().waiting > 0;
}

std::optional<limit_facts> limit_reached(const flow_reply& view) {
  if (view.usage.held_by != hold_reason::ready)
    return limit_facts{view.usage.held_by};
  std::optional<limit_facts> out;
  for (auto& key : view.keys) {
    if (!is_held(key))
      continue;
    if (!out)
      out = limit_facts{key.usage.held_by, key.key};
    out->partitions += key.waiting + key.usage.leased;
  }
  return out;
}

std::optional<limit_facts>
limit_reached(const flow_reply& view, const group_facts& group, time_us now) {
  auto out = limit_reached(view);
  if (!out || !out->key || !view.policy)
    return out;
  std::set<std::string_view> held_keys;
  for (auto& key : view.keys)
    if (is_held(key))
      held_keys.insert(key.key);
  const auto is_free = [&](const std::string& partition) {
    return !held_keys.contains(key_of(*view.policy, partition));
  };
  // Held keys can fill the whole sample, so the counts are compared too. Those
  // include messages that are not late, which matter only if nobody pops.
  out->is_partial =
    (!omits_waiting_keys(view) &&
     std::ranges::any_of(group.late_partitions, is_free)) ||
    (!group.was_active_since(now - late_after) && !out->covers(group.behind));
  if (out->is_partial && out->partitions == 0)
    return std::nullopt; // no key at a limit has a message
  return out;
}

} // namespace queen::actors::diagnostics
