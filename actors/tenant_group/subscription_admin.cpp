#include "actors/tenant_group/subscription_admin.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/former_groups.hpp"
#include "actors/domain/where.hpp"
#include "actors/partition/seek_gaps.hpp"
#include "actors/protocol/disturbed_runs.hpp"
#include "actors/protocol/own_entries.hpp"
#include "actors/protocol/workflow_rewinds.hpp"
#include "actors/tenant_group/audit_events.hpp"
#include "actors/tenant_group/backlog_start.hpp"
#include "actors/tenant_group/filter_change.hpp"
#include "actors/tenant_group/group_scan.hpp"
#include "actors/tenant_group/reply_hooks.hpp"
#include "config/json/json_writer.hpp"

namespace queen::actors {

namespace {

// Less than a millisecond of reading.
constexpr size_t subscription_rows_per_slice = 1024;
// A part delays other requests, so a seek that cannot be atomic anyway uses
// parts that are this many times smaller than the limit.
constexpr size_t small_part_divisor = 16;

size_t scan_rows_per_slice(const group_context& context) {
  return std::min<size_t>(subscription_rows_per_slice,
                          context.limits.partitions_per_part);
}

domain::reply_to adding_gaps(const domain::seek_gaps& gaps,
                             domain::reply_to client) {
  return on_reply([gaps, client = std::move(client)](domain::reply reply) {
    if (auto* counted = std::get_if<domain::count_reply>(&reply))
      counted->gaps = gaps;
    client(std::move(reply));
  });
}

/// Logs a start on or after a backlog, and returns an event if it can repeat
/// work.
std::optional<events::event>
announce_start(const group_context& context, const domain::queue_record& queue,
               const domain::group_record& subscription) {
  const auto subject = "queue " + json_writer{}.text(queue.name).take() +
                       ", group " +
                       json_writer{}.text(subscription.group).take() + ": ";
  const auto start = classify_start(*context.store, queue, subscription);
  if (start == backlog_start::none)
    return std::nullopt;
  const bool can_repeat = start == backlog_start::after_other_groups;
  events::event event;
  event.kind = "subscribed";
  event.queue = queue.name;
  event.group = subscription.group;
  event.text = "the new consumer group starts on a backlog";
  if (can_repeat)
    event.text += " that other groups have read. If it replaces one of them, "
                  "it processes those messages again: pause it, and seek it to "
                  "where the old group stopped";
  context.notice(subject + event.text);
  return can_repeat ? std::optional{std::move(event)} : std::nullopt;
}

} // namespace

// -- seek and delete ----------------------------------------------------------

/// One entry for a million partitions would delay every other request, so a
/// large seek is split into parts. Each part is a transaction, and starts when
/// the previous one has applied.
class subscription_admin::move_task
  : public sliced_task,
    public std::enable_shared_from_this<move_task> {
public:
  move_task(subscription_admin& admin, move_group_ptr command,
            resend_record record, domain::reply_to client)
    : admin_(admin), parts_(admin.parts_), command_(std::move(command)),
      record_(std::move(record)), client_(std::move(client)),
      event_(to_audit_event(*command_)), scan_(command_), counting_scan_(scan_),
      part_size_(parts_.context->limits.partitions_per_part) {
    if (const auto earlier = record_.find_progress())
      continue_after(*earlier);
  }

  bool run_slice() override {
    if (counting_scan_ && !choose_part_size())
      return false;
    if (!draft_ && !begin_part())
      return true; // resubmitted when the janitor's entry has applied
    scan_done_ = advance(scan_);
    collect_changes();
    for (auto& found : scan_.take_partitions())
      add_lease(found);
    if (!scan_done_ && draft_->size() < part_size_)
      return false;
    launch_part();
    return true;
  }

  /// Returns true if another part follows.
  bool on_part_reply(domain::reply reply) {
    auto counted = std::get_if<domain::count_reply>(&reply);
    if (!counted) {
      client_(std::move(reply));
      return false;
    }
    moved_ += counted->count;
    if (scan_done_)
      client_(domain::count_reply{true, moved_, counted->gaps});
    return !scan_done_;
  }

private:
  bool begin_part() {
    const auto key = lock_key::cleanup();
    if (parts_.locks.is_locked(key)) {
      parts_.locks.wait(
        key, [self = shared_from_this()] { self->parts_.work.submit(self); });
      return false;
    }
    draft_ = parts_.launcher.new_draft(command_, {});
    marked_queue_ = 0;
    draft_->plan->pins.push_back(parts_.locks.pin(key));
    return true;
  }

  // A deletion must also find the cursors that were created in between.
  void continue_after(const resend_record::progress& earlier) {
    moved_ = earlier.count;
    is_split_ = true;
    event_.reset();
    if (command_->to != domain::group_target::nowhere)
      moved_through_ = std::stoull(earlier.position);
  }

  void collect_changes() {
    for (auto& effect : scan_.take_changes()) {
      const auto* change = std::get_if<domain::change_group>(&effect);
      const auto* queue =
        change ? parts_.queues.find(change->tenant, change->group.queue)
               : nullptr;
      changes_.emplace_back(queue ? queue->record.id : 0, std::move(effect));
    }
  }

  // A subscription must not be written after a deletion that erases it.
  void add_changes(transaction_plan& plan) {
    const bool keeps_groups =
      parts_.context->level() >= feature::lossless_groups;
    for (auto& [id, effect] : changes_) {
      const auto* queue = parts_.queues.by_id(id);
      if (queue)
        plan.pins.push_back(parts_.locks.pin(
          lock_key::queue(command_->tenant, queue->record.name)));
      if (queue || id == 0 || keeps_groups)
        plan.preamble.push_back(std::move(effect));
    }
  }

  bool advance(group_scan& scan) const {
    return scan.step(*parts_.context->store, parts_.queues,
                     std::min(subscription_rows_per_slice, part_size_));
  }

  /// Counts a slice of the partitions. Returns true when the size is chosen.
  bool choose_part_size() {
    const bool counted_all = advance(*counting_scan_);
    counted_ += counting_scan_->take_partitions().size();
    if (!counted_all && counted_ < part_size_)
      return false;
    if (!counted_all)
      part_size_ = std::max<size_t>(1, part_size_ / small_part_divisor);
    counting_scan_.reset();
    return true;
  }

  void add_lease(const group_scan::partition_ref& found) {
    if (moved_through_ && found.partition <= *moved_through_)
      return;
    last_partition_ = found.partition;
    if (auto queue = parts_.queues.by_id(found.queue)) {
      mark_rewind(queue->record);
      if (command_->to != domain::group_target::nowhere)
        if (const auto mark =
              mark_moved_run(*parts_.context->store, queue->record,
                             command_->group, found.partition))
          draft_->plan->preamble.push_back(
            parts_.log.record(command_->tenant, *mark));
      draft_->add(
        {participant_kind::lease, {draft_->size()}},
        parts_.registry.lease(*queue, found.partition, command_->group),
        queue->record.options);
    }
  }

  // Every part has the mark, because workers handle messages between parts.
  void mark_rewind(const domain::queue_record& queue) {
    if (std::exchange(marked_queue_, queue.id) == queue.id)
      return;
    auto& plan = *draft_->plan;
    if (auto mark = workflow_rewinds::mark(*command_, queue.name, plan.now))
      plan.preamble.emplace_back(std::move(*mark));
  }

  // The first entry has the audit event, the last one the subscriptions.
  void launch_part() {
    auto draft = *std::exchange(draft_, std::nullopt);
    auto& plan = *draft.plan;
    if (scan_done_)
      add_changes(plan);
    if (event_ && (draft.size() > 0 || !plan.preamble.empty()))
      plan.preamble.push_back(parts_.log.record(
        command_->tenant, *std::exchange(event_, std::nullopt)));
    // The part's pin keeps the janitor from deleting more before it applies.
    const auto gaps = scan_done_
                        ? find_seek_gaps(*parts_.context->store, *command_)
                        : std::nullopt;
    if (scan_done_)
      plan.record_reply = [record = record_, earlier = moved_,
                           gaps](auto& effects, domain::reply reply) {
        auto& counted = std::get<domain::count_reply>(reply);
        counted.count += earlier;
        counted.gaps = gaps;
        record.add_to(effects, reply);
      };
    else
      plan.record_reply = [record = record_, earlier = moved_,
                           last = last_partition_](auto& effects,
                                                   const domain::reply& reply) {
        record.add_progress(
          effects, {earlier + std::get<domain::count_reply>(reply).count,
                    std::to_string(last)});
      };
    is_split_ = is_split_ || !scan_done_;
    plan.client = is_split_ ? await_part() : std::move(client_);
    if (gaps)
      plan.client = adding_gaps(*gaps, std::move(plan.client));
    parts_.launcher.launch(std::move(draft));
  }

  domain::reply_to await_part() {
    auto number = ++admin_.last_part_;
    admin_.between_parts_.emplace(number, shared_from_this());
    return on_reply([tenant_group = tenant_group_actor{parts_.self},
                     epoch = parts_.context->epoch,
                     number](domain::reply reply) {
      caf::anon_send(tenant_group,
                     part_finished{epoch, number, std::move(reply)});
    });
  }

  subscription_admin& admin_;
  const dependencies& parts_;
  move_group_ptr command_;
  resend_record record_;
  domain::reply_to client_;
  std::optional<events::event> event_; // until it is logged
  group_scan scan_;
  std::optional<group_scan> counting_scan_; // until the part size is chosen
  size_t counted_ = 0;                      // partitions
  size_t part_size_;
  std::optional<transaction_draft> draft_; // of the current part
  // For the last part, with the id of a subscription's queue or else 0.
  std::vector<std::pair<domain::queue_id, domain::effect>> changes_;
  std::optional<domain::partition_id> moved_through_; // by an earlier execution
  domain::partition_id last_partition_ = 0;
  domain::queue_id marked_queue_ = 0; // the latest one of the current part
  bool scan_done_ = false;
  bool is_split_ = false;
  uint64_t moved_ = 0; // partitions, by finished parts
};

void subscription_admin::move(move_group_ptr command,
                              const resend_record& record,
                              domain::reply_to client) {
  // A group can be subscribed to a missing queue, and only deleted from it.
  if (command->queue && !parts_.queues.find(command->tenant, *command->queue) &&
      (command->to != domain::group_target::nowhere ||
       !stored_subscription(*parts_.context->store, command->tenant,
                            *command->queue, command->group)))
    return parts_.log.reply_after_barrier(std::move(client),
                                          domain::count_reply{});
  const bool subscribes = command->queue && !command->partition &&
                          command->to != domain::group_target::nowhere;
  if (subscribes &&
      !quota_.admit(command->tenant, *command->queue, command->group))
    return parts_.log.reply_after_barrier(
      std::move(client),
      too_many_groups(parts_.context->limits.groups_per_queue_max));
  quota_.invalidate(); // a seek does not always store a subscription
  parts_.work.submit(std::make_shared<move_task>(*this, std::move(command),
                                                 record, std::move(client)));
}

void subscription_admin::on_part_finished(part_finished& part) {
  auto waiting = between_parts_.extract(part.number);
  if (waiting && waiting.mapped()->on_part_reply(std::move(part.reply)))
    parts_.work.submit(std::move(waiting.mapped()));
}

// -- first pops ---------------------------------------------------------------

bool subscription_admin::is_second_reader(
  const domain::put_group& subscription) const {
  const auto& store = *parts_.context->store;
  const auto& [tenant, group] = subscription;
  const auto* queue = parts_.queues.find(tenant, group.queue);
  if (!queue || !is_new_reader(store, queue->record, group.group))
    return false;
  const auto prefix = domain::key::groups_of(tenant, group.queue);
  const auto other = joining_.lower_bound(prefix);
  return (other != joining_.end() && other->starts_with(prefix)) ||
         !readers_of(store, queue->record).empty();
}

void subscription_admin::store(propose_subscription proposal) {
  const auto& context = *parts_.context;
  const auto& [tenant, group] = proposal.effect;
  if (proposal.adopted_for != 0 && !parts_.queues.by_id(proposal.adopted_for))
    return;
  auto waiting = notifying(proposal.creator, own_sequence_base);
  if ((proposal.must_be_first && is_second_reader(proposal.effect)) ||
      (proposal.creator && !quota_.admit(tenant, group.queue, group.group)))
    return parts_.self->send(context.raft,
                             read_barrier{context.epoch, std::move(waiting)});
  if (auto row_key = domain::key::group(tenant, group.queue, group.group);
      proposal.creator && !context.store->get(row_key))
    joining_.insert(std::move(row_key));
  const bool starts_at_entry =
    group.mode == domain::subscription_mode::from_new &&
    group.since_index == 0 && !has_default_start(group);
  if (!starts_at_entry)
    waiting->pin =
      parts_.locks.pin(lock_key::subscription(tenant, group.queue));
  std::vector<domain::effect> effects{proposal.effect};
  if (const auto* queue = parts_.queues.find(tenant, group.queue);
      queue && group.group != domain::queue_mode_group)
    if (auto event = announce_start(context, queue->record, group))
      effects.push_back(parts_.log.record(tenant, std::move(*event)));
  parts_.self->send(context.raft,
                    own_entry(context, std::move(effects), std::move(waiting)));
}

void subscription_admin::on_applied(const applied_entry& entry) {
  for (const auto& stored : entry.groups)
    joining_.erase(domain::key::group(stored.tenant, stored.group.queue,
                                      stored.group.group));
  if (!entry.erased_queues.empty() || !entry.changed_groups.empty())
    quota_.invalidate();
}

// -- start time and filter ----------------------------------------------------

class subscription_admin::start_time_task : public sliced_task {
public:
  start_time_task(const dependencies& parts,
                  const domain::subscribe_group& command,
                  domain::reply_to client)
    : parts_(parts), tenant_(command.tenant), event_(to_audit_event(command)),
      client_(std::move(client)), scan_(command), group_(command.group),
      from_(command.from) {}

  bool run_slice() override {
    const auto& context = *parts_.context;
    if (!find_former_queues() || !scan_.step(*context.store, parts_.queues,
                                             scan_rows_per_slice(context)))
      return false;
    auto changes = scan_.take_changes();
    subscribe_to_former_queues(changes);
    const domain::count_reply reply{true, changes.size()};
    if (changes.empty()) {
      parts_.log.reply_after_barrier(std::move(client_), reply);
    } else {
      changes.push_back(parts_.log.record(tenant_, std::move(event_)));
      parts_.log.append(std::move(changes), std::move(client_), reply);
    }
    return true;
  }

private:
  /// Reads a slice of the tenant's former groups. Returns true at their end.
  bool find_former_queues() {
    const auto& context = *parts_.context;
    if (has_former_queues_ || group_ == domain::queue_mode_group)
      return true;
    const auto prefix =
      former_groups::former_group_row(domain::key::groups_from(tenant_, ""));
    const auto name_size = former_groups::former_group_row("").size();
    const auto rows =
      context.store->scan(prefix, domain::key::prefix_end(prefix));
    rows->seek(std::max(prefix, next_former_row_));
    for (size_t count = 0; rows->valid(); rows->next(), ++count) {
      if (count == subscription_rows_per_slice) {
        next_former_row_ = rows->key();
        return false;
      }
      domain::uuid tenant;
      std::string queue, group;
      if (domain::key::parse_group(rows->key().substr(name_size), tenant, queue,
                                   group) &&
          group == group_)
        former_queues_.push_back(std::move(queue));
    }
    has_former_queues_ = true;
    return true;
  }

  // As after a seek, the group's next pop sets its filter and conflation.
  void subscribe_to_former_queues(std::vector<domain::effect>& changes) const {
    const auto& context = *parts_.context;
    for (const auto& name : former_queues_) {
      const auto* queue = parts_.queues.find(tenant_, name);
      if (!queue || parts_.queues.erases_groups(tenant_, name) ||
          subscription_of(*context.store, queue->record, group_) ||
          !former_groups::contains(*context.store, tenant_, name, group_,
                                   context.now()))
        continue;
      auto subscription = seek_subscription(name, group_);
      subscription.mode = domain::subscription_mode::timestamp;
      subscription.from = from_;
      changes.emplace_back(
        domain::change_group{tenant_, std::move(subscription), false});
    }
  }

  const dependencies& parts_;
  domain::uuid tenant_;
  events::event event_;
  domain::reply_to client_;
  group_scan scan_;
  std::string group_;
  domain::time_us from_;
  std::vector<std::string> former_queues_; // that remember the group
  std::string next_former_row_;
  bool has_former_queues_ = false; // the list is complete
};

class subscription_admin::filter_task : public sliced_task {
public:
  filter_task(const dependencies& parts, const domain::subscribe_group& command,
              filter_change change, domain::reply_to client)
    : parts_(parts), tenant_(command.tenant), event_(to_audit_event(command)),
      client_(std::move(client)), change_(std::move(change)) {}

  bool run_slice() override {
    const auto& context = *parts_.context;
    if (!change_.step(*context.store, subscription_rows_per_slice))
      return false;
    auto group = change_.finish();
    if (!group)
      parts_.log.reply_after_barrier(std::move(client_), group.reason());
    else
      parts_.log.append({domain::change_group{tenant_, std::move(*group)},
                         parts_.log.record(tenant_, std::move(event_))},
                        std::move(client_), domain::count_reply{true, 1});
    return true;
  }

private:
  const dependencies& parts_;
  domain::uuid tenant_;
  events::event event_;
  domain::reply_to client_;
  filter_change change_;
};

void subscription_admin::subscribe(const domain::subscribe_group& command,
                                   domain::reply_to client) {
  if (command.queue)
    return change_filter(command, std::move(client));
  parts_.work.submit(
    std::make_shared<start_time_task>(parts_, command, std::move(client)));
}

void subscription_admin::change_filter(const domain::subscribe_group& command,
                                       domain::reply_to client) {
  const auto& context = *parts_.context;
  const auto& name = *command.queue;
  auto group =
    stored_subscription(*context.store, command.tenant, name, command.group);
  if (!group || group->where.empty() ||
      parts_.queues.erases_groups(command.tenant, name))
    return parts_.log.reply_after_barrier(std::move(client),
                                          domain::count_reply{});
  if (domain::same_filter(group->where, command.where))
    return parts_.log.reply_after_barrier(std::move(client),
                                          domain::count_reply{true, 1});
  auto queue = parts_.queues.find(command.tenant, name);
  filter_change change{std::move(*group), command.where,
                       queue ? queue->record.id : 0};
  parts_.work.submit(std::make_shared<filter_task>(
    parts_, command, std::move(change), std::move(client)));
}

// -- pause --------------------------------------------------------------------

// In an ordered queue, the default group has a subscription only while paused.
std::optional<domain::group_record>
subscription_admin::subscription_to_pause(const domain::pause_group& command) {
  auto queue = parts_.queues.find(command.tenant, command.queue);
  if (!queue)
    return std::nullopt;
  const auto& store = *parts_.context->store;
  auto group =
    parts_.queues.erases_groups(command.tenant, command.queue)
      ? labelled_subscription(store, command.tenant, command.queue,
                              labels_of(queue->record), command.group)
      : readers_of(store, queue->record)[command.group];
  // The first pop replaces this row, and could undo a concurrent pause.
  if (awaits_first_pop(group))
    return std::nullopt;
  if (!group && command.group == domain::queue_mode_group) {
    group.emplace().queue = command.queue;
    group->group = command.group;
    group->mode = domain::subscription_mode::all;
  }
  return group;
}

void subscription_admin::pause(const domain::pause_group& command,
                               domain::reply_to client) {
  auto group = subscription_to_pause(command);
  if (!group)
    return parts_.log.reply_after_barrier(std::move(client),
                                          domain::count_reply{});
  const bool changed =
    std::exchange(group->paused, command.paused) != command.paused;
  const bool erased = only_holds_pause(*group) && !command.paused;
  std::vector<domain::effect> effects{
    domain::change_group{command.tenant, std::move(*group), erased}};
  if (changed)
    effects.push_back(
      parts_.log.record(command.tenant, to_audit_event(command)));
  parts_.log.append(std::move(effects), std::move(client),
                    domain::count_reply{true, 1});
}

} // namespace queen::actors
