#include "tests/sim/workloads/queue_model.hpp"

#include <cmath>
#include <utility>

namespace queen::sim {

complaints queue_model::apply(const domain::log_entry& entry) {
  stamp_ = entry.stamp;
  for (const auto& effect : entry.effects)
    std::visit([this](const auto& each) { apply_effect(each); }, effect);
  for (const auto& timer : std::exchange(fired_, {}))
    check_fired(timer);
  return std::exchange(failures_, {});
}

bool queue_model::has_backlog(const std::string& group) const {
  return std::any_of(by_name_.begin(), by_name_.end(), [&](const auto& named) {
    const auto& each = partitions_.at(named.second);
    const auto position = each.groups.find(group);
    const auto cursor =
      position == each.groups.end() ? 0 : position->second.cursor.cursor;
    return std::max(cursor, each.log_start) < each.messages.size();
  });
}

bool queue_model::is_full() const {
  const auto limit = queue_.options.max_stored_bytes;
  return limit != 0 && stored_bytes_ >= limit;
}

queue_model::partition* queue_model::find(domain::queue_id queue,
                                          domain::partition_id id) {
  const auto found = partitions_.find(id);
  return queue != queue_.id || found == partitions_.end() ||
             found->second.removed
           ? nullptr
           : &found->second;
}

void queue_model::report(const std::string& partition_name,
                         const std::string& problem) {
  failures_.push_back("partition " + partition_name + " of " + queue_.name +
                      " " + problem + ", at stamp " + std::to_string(stamp_));
}

// -- messages -----------------------------------------------------------------

void queue_model::apply_effect(const domain::put_queue& effect) {
  if (effect.queue.id == queue_.id && !effect.ensure)
    queue_ = effect.queue;
}

void queue_model::apply_effect(const domain::ensure_partition& effect) {
  if (effect.queue != queue_.id || find(effect.queue, effect.partition))
    return;
  if (partitions_.contains(effect.partition))
    return report(effect.name, "is created again under its old id");
  if (!by_name_.emplace(effect.name, effect.partition).second)
    return report(effect.name, "gets a second id");
  partitions_[effect.partition].name = effect.name;
}

void queue_model::apply_effect(const domain::append& effect) {
  if (effect.queue != queue_.id)
    return;
  auto* target = find(effect.queue, effect.partition);
  if (!target)
    return report(std::to_string(effect.partition),
                  "gets messages although it does not exist");
  auto& messages = target->messages;
  const auto first = messages.size();
  const auto created_at =
    std::max(stamp_, messages.empty() ? 0 : messages.back().created_at);
  for (const auto& pushed : effect.messages) {
    stored_message added{pushed.message_id,
                         pushed.transaction_id.empty()
                           ? to_string(pushed.message_id)
                           : pushed.transaction_id,
                         std::string{pushed.payload.view}, created_at};
    added.bytes = added.payload.size() + added.transaction_id.size() +
                  pushed.headers.size();
    added.row_first = first;
    check_duplicate(*target, added);
    if (queue_.options.unordered && pushed.replay_of.empty() &&
        !target->name.ends_with('/' + added.transaction_id))
      report(target->name, "gets the job " + added.transaction_id);
    stored_bytes_ += added.bytes;
    messages.push_back(std::move(added));
  }
}

void queue_model::check_duplicate(const partition& target,
                                  const stored_message& added) {
  if (!appended_.insert(added.id).second)
    report(target.name, "gets the message " + to_string(added.id) + " again");
  auto& last = last_pushed_[{target.name, added.transaction_id}];
  if (last + queue_.options.dedup_window_seconds * second > added.created_at)
    report(target.name,
           "gets " + added.transaction_id + " twice within the dedup window");
  last = added.created_at;
}

void queue_model::apply_effect(const domain::trim_partition& effect) {
  auto* target = find(effect.queue, effect.partition);
  if (!target || target->is_empty())
    return;
  const auto& messages = target->messages;
  target->log_start = std::max(target->log_start, effect.upto);
  const auto kept = effect.rows_from < messages.size()
                      ? messages[effect.rows_from].row_first
                      : messages.size();
  for (; target->rows_from < kept; ++target->rows_from) {
    const auto& erased = messages[target->rows_from];
    stored_bytes_ -= erased.bytes;
    if (erased.created_at + recognised_seconds(queue_.options) * second >
        stamp_)
      report(target->name,
             "loses " + erased.transaction_id + " within the dedup window");
  }
  if (target->is_empty())
    target->emptied_at = stamp_;
}

// -- cursors ------------------------------------------------------------------

void queue_model::apply_effect(const domain::put_cursor& effect) {
  auto* target = find(effect.queue, effect.partition);
  if (!target)
    return;
  auto& position = target->groups[effect.group];
  const auto &before = position.cursor, &after = effect.cursor;
  if (after.cursor < before.cursor && effect.group != seeking_group_)
    report(target->name, "moves the cursor of " + effect.group + " back");
  check_backoff(*target, position, after);
  if (!after.lease_id.nil() && after.lease_id != before.lease_id) {
    if (before.held_until > stamp_)
      report(target->name, "is delivered during its retry delay");
    position.granted_at = stamp_;
  }
  position.cursor = after;
}

// Precondition: no ack has a delayMs, and the retry options do not change.
void queue_model::check_backoff(const partition& target,
                                const group_position& before,
                                const domain::cursor_record& after) {
  const auto earlier =
    after.cursor == before.cursor.cursor ? before.cursor.retries : 0;
  if (after.retries <= earlier)
    return;
  const auto& options = queue_.options;
  const double longest_us =
    1000 * std::min<double>(options.retry_delay *
                              std::pow(options.retry_backoff, earlier),
                            options.retry_delay_max);
  const double shortest_us = longest_us * (1 - options.retry_jitter);
  const auto delay_us = after.held_until - after.held_since;
  constexpr double rounding_us = 1;
  if (static_cast<double>(delay_us) < shortest_us - rounding_us ||
      static_cast<double>(delay_us) > longest_us + rounding_us ||
      after.held_since < before.granted_at)
    report(target.name, "waits for " + std::to_string(delay_us) + " us from " +
                          std::to_string(after.held_since) + " after failure " +
                          std::to_string(earlier + 1));
}

void queue_model::apply_effect(const domain::erase_cursor& effect) {
  if (auto* target = find(effect.queue, effect.partition))
    target->groups.erase(effect.group);
}

// -- dead letters -------------------------------------------------------------

void queue_model::apply_effect(const domain::file_dead_letter& effect) {
  if (effect.queue != queue_.id)
    return;
  auto* target = find(effect.queue, effect.partition);
  if (target && effect.offset >= target->rows_from)
    target->dead_letters.insert(effect.id);
  else
    report(std::to_string(effect.partition), "loses a dead letter");
}

void queue_model::apply_effect(const domain::erase_dead_letters& effect) {
  for (const auto& letter : effect.dead_letters)
    for (auto& [id, each] : partitions_)
      each.dead_letters.erase(letter.id);
}

// -- removal ------------------------------------------------------------------

void queue_model::apply_effect(const domain::erase_partitions& effect) {
  for (const auto& idle : effect.partitions)
    if (auto* target = find(effect.queue, idle.id)) {
      check_removal(*target);
      target->removed = true;
      by_name_.erase(target->name);
    }
}

void queue_model::check_removal(const partition& target) {
  const auto idle_us = queue_.options.idle_partition_seconds * second;
  const auto last_push =
    target.messages.empty() ? 0 : target.messages.back().created_at;
  if (idle_us == 0 || last_push + idle_us > stamp_)
    report(target.name, "is removed early");
  if (!target.is_empty())
    report(target.name, "is removed with its messages");
  if (!target.dead_letters.empty())
    report(target.name, "is removed with a dead letter");
  for (const auto& [group, position] : target.groups)
    if (position.cursor.expires_at > stamp_)
      report(target.name, "is removed while " + group + " has a lease");
}

// -- timers -------------------------------------------------------------------

void queue_model::apply_effect(const domain::put_timer& effect) {
  const auto& timer = effect.timer;
  if (effect.tenant == queue_.tenant && timer.queue == queue_.name)
    timers_[timer.timer_key] = {queue_.options.unordered
                                  ? timer.partition + '/' + timer.txn
                                  : timer.partition,
                                timer.txn};
}

// Precondition: no timer is cancelled.
void queue_model::apply_effect(const domain::erase_timer& effect) {
  if (effect.tenant != queue_.tenant || effect.queue != queue_.name)
    return;
  if (auto erased = timers_.extract(effect.timer_key))
    fired_.push_back(std::move(erased.mapped()));
}

void queue_model::apply_effect(const domain::file_timer_dead_letter& effect) {
  if (effect.queue == queue_.id)
    report(effect.timer.partition, "gets a timer as a dead letter");
}

// A timer's message may be a duplicate, but not of one in a removed partition.
void queue_model::check_fired(const pending_timer& timer) {
  if (const auto named = by_name_.find(timer.partition);
      named != by_name_.end())
    for (const auto& stored : partitions_.at(named->second).messages)
      if (stored.transaction_id == timer.transaction_id)
        return;
  report(timer.partition, "lacks the message of timer " + timer.transaction_id);
}

} // namespace queen::sim
