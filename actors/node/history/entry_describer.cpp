#include "actors/node/history/entry_describer.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/former_groups.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/janitor/expiry_marks.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/kv/kv_locks.hpp"
#include "actors/node/history/cursor_change.hpp"
#include "actors/node/history/record_members.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/protocol/deleted_declarations.hpp"
#include "actors/protocol/events.hpp"
#include "actors/protocol/workflow_rewinds.hpp"
#include "config/json/json_text.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

template <class Effect>
std::string cursor_key_of(const Effect& effect) {
  return std::string{std::string_view{
    key::cursor(effect.queue, effect.group, effect.partition)}};
}

template <class Effect, class... Listed>
constexpr bool is_listed_effect = (std::is_same_v<Effect, Listed> || ...);

} // namespace

template <class Effect>
void entry_describer::add(const Effect&) {
  // Only the applier knows the offsets, so `finish` describes it.
  constexpr bool is_push = std::is_same_v<Effect, domain::append>;
  // An operator's change has an audit event in the same entry.
  constexpr bool is_administrative =
    is_listed_effect<Effect, put_queue, change_group, erase_cursor,
                     erase_dead_letters, put_flow, encrypt_all>;
  constexpr bool is_housekeeping =
    is_listed_effect<Effect, ensure_partition, trim_partition, put_outcome,
                     end_rows, end_lease, name_cluster, put_trace, watch_space,
                     check_payload_key, record_clock_lag, skip_versions,
                     survey_queue, erase_partitions, tally_queue,
                     rewrite_values, expire_outcomes, raise_fence>;
  static_assert(is_push || is_administrative || is_housekeeping,
                "describe the new effect in the history, or list it here");
}

entry_describer::entry_describer(const persistence::store& store,
                                 const log_entry& entry)
  : store_(store), entry_(entry) {
  for (const auto& change : entry.effects)
    if (const auto* pushed = std::get_if<domain::append>(&change))
      for (const auto& message : pushed->messages) {
        pushed_ids_.insert(message.message_id);
        if (message.message_id == entry.request_id)
          catch_up_id_ = message.transaction_id;
      }
  for (const auto& change : entry.effects) {
    std::visit([this](const auto& typed) { this->add(typed); }, change);
    last_timer_ = std::get_if<put_timer>(&change);
  }
}

std::deque<history_line> entry_describer::finish(const applied_entry& applied,
                                                 const uuid& candidate) {
  // Only a replay removes a dead letter and pushes in one entry.
  const bool is_replay =
    std::ranges::any_of(entry_.effects, [](const auto& change) {
      return std::holds_alternative<erase_dead_letters>(change);
    });
  for (const auto& pushed : applied.appends) {
    const auto name = find_name(pushed.queue, pushed.partition);
    for (uint32_t i = 0; name && pushed.block && i < pushed.block->count();
         ++i) {
      auto& item = add_item(history_list::pushed, *name);
      describe_message(item, *name, append_block::view(pushed.block, i));
      if (is_replay)
        item.members.boolean("replayed", true);
      if (name->max_age_us != 0)
        item.members.time("expiresAt", entry_.stamp + name->max_age_us);
    }
  }
  for (const auto* event : audit_events_)
    add_audit_event(*event, candidate);
  std::erase_if(lines_, [](const auto& line) { return line.items.empty(); });
  return std::move(lines_);
}

history_line& entry_describer::line_of(const std::optional<uuid>& tenant) {
  for (auto& line : lines_)
    if (line.tenant == tenant)
      return line;
  return lines_.emplace_back(history_line{tenant});
}

// -- messages -----------------------------------------------------------------

std::optional<entry_describer::partition_name>
entry_describer::find_name(queue_id queue, partition_id partition) const {
  auto address = read_row<queue_address>(store_, key::queue_by_id(queue));
  auto row = read_row<partition_row>(store_, key::partition(queue, partition));
  if (!address || !row)
    return std::nullopt;
  const auto record =
    read_row<queue_record>(store_, key::queue(address->tenant, address->name));
  return partition_name{address->tenant, std::move(address->name),
                        std::move(row->name),
                        record && record->options.unordered,
                        record ? retention_of(record->options).max_age : 0};
}

void entry_describer::describe_message(history_item& item,
                                       const partition_name& name,
                                       const message_view& message) {
  item.members.number("offset", message.offset)
    .id("id", message.message_id)
    .text("transactionId", message.transaction_id)
    .id_or_null("traceId", message.trace_id.value_or(uuid{}));
  if (const auto suffix = job_partition({}, message.transaction_id);
      name.is_job && name.partition.ends_with(suffix))
    item.members.text(
      "producerPartition",
      name.partition.substr(0, name.partition.size() - suffix.size()));
  item.add_value("headers", message.headers);
  item.add_value("data", message.payload);
}

history_item& entry_describer::add_item(history_list list,
                                        const partition_name& name) {
  auto& item = line_of(name.tenant).add(list, {name.partition});
  item.members.text("queue", name.queue).text("partition", name.partition);
  return item;
}

template <class Effect>
history_item& entry_describer::add_failed(const partition_name& name,
                                          const Effect& effect, offset_t offset,
                                          std::string_view outcome,
                                          std::string_view error_text) {
  auto& item = add_item(history_list::failed, name);
  item.members.text("consumerGroup", effect.group).text("outcome", outcome);
  item.add_error(error_text);
  if (const auto block =
        stored_blocks{store_, effect.queue, effect.partition}.holding(offset))
    describe_message(item, name,
                     append_block::view(
                       block, static_cast<uint32_t>(offset - block->first())));
  else
    item.members.number("offset", offset);
  return item;
}

void entry_describer::add(const file_dead_letter& effect) {
  dead_letters_[cursor_key_of(effect)].insert(effect.offset);
  const auto name = find_name(effect.queue, effect.partition);
  if (!name)
    return;
  auto error_text = effect.error;
  decrypt_error_text(error_text, store_.payload_key);
  auto& item =
    add_failed(*name, effect, effect.offset, "dead_letter", error_text);
  if (const auto cursor =
        read_row<cursor_record>(store_, cursor_key_of(effect));
      !cursor || !has_live_lease(*cursor, entry_.stamp))
    item.members.boolean("withoutLease", true);
}

void entry_describer::add(const cancel_messages& effect) {
  cancelled_.insert(effect.partition);
  if (const auto name = find_name(effect.queue, effect.partition))
    add_item(history_list::events, *name)
      .members.text("kind", "cancelled")
      .number("to", effect.end);
}

void entry_describer::add(const put_cursor& effect) {
  const auto row_key = cursor_key_of(effect);
  const auto [row, is_first] = cursors_.try_emplace(row_key);
  if (is_first)
    row->second =
      read_row<cursor_record>(store_, row_key).value_or(cursor_record{});
  auto after = effect.cursor;
  decrypt_texts(after, store_);
  const auto before = std::exchange(row->second, after);
  const bool has_dead_letter = !dead_letters_[row_key].empty();
  const auto change =
    classify_cursor(before, after, entry_.stamp, has_dead_letter);
  if (change == cursor_change{})
    return;
  const auto name = find_name(effect.queue, effect.partition);
  if (!name)
    return;
  if (change.acked_from < change.acked_end)
    add_acked(*name, effect, before, change.acked_from, change.acked_end);
  if (change.retried)
    add_failed(*name, effect, after.cursor, "retry", after.last_error);
  if (change.delay_ended || (change.moved && !has_dead_letter &&
                             !cancelled_.contains(effect.partition))) {
    auto& members = add_item(history_list::events, *name).members;
    members.text("kind", change.moved ? "cursor" : "retried")
      .text("consumerGroup", effect.group)
      .number("from", before.cursor)
      .number("to", after.cursor);
    if (after.cursor > before.cursor && skips_unwanted(*name, effect))
      members.boolean("undeliverable", true);
  }
}

group_filter entry_describer::filter_of(const partition_name& name,
                                        const std::string& group) const {
  const auto subscription =
    read_row<group_record>(store_, key::group(name.tenant, name.queue, group));
  return subscription ? group_filter{*subscription, store_.payload_key}
                      : group_filter{group};
}

bool entry_describer::skips_unwanted(const partition_name& name,
                                     const put_cursor& effect) const {
  const auto last = effect.cursor.cursor - 1;
  const auto block =
    stored_blocks{store_, effect.queue, effect.partition}.holding(last);
  if (!block)
    return true;
  const auto accepted =
    filter_of(name, effect.group)
      .accepts(*block, block_message{block, last}.view(),
               {name.queue, name.partition, effect.cursor.filter_floor});
  return accepted && !*accepted;
}

void entry_describer::add_acked(const partition_name& name,
                                const put_cursor& effect,
                                const cursor_record& before, offset_t from,
                                offset_t end) {
  const auto filter = filter_of(name, effect.group);
  const auto queue =
    read_row<queue_record>(store_, key::queue(name.tenant, name.queue));
  const auto& dead_letters = dead_letters_[cursor_key_of(effect)];
  const auto& job = effect.cursor.end;
  // The broker rejects an ack that names an expired lease.
  const bool is_after_expiry = !before.lease_id.nil() &&
                               !has_live_lease(before, entry_.stamp) &&
                               effect.cursor.released_lease == before.lease_id;
  auto next = from;
  const auto add_removed_until = [&](offset_t offset) {
    if (next < offset) // retention has removed them
      add_item(history_list::events, name)
        .members.text("kind", "cursor")
        .text("consumerGroup", effect.group)
        .number("from", next)
        .number("to", offset)
        .boolean("undeliverable", true);
    next = offset + 1;
  };
  const auto blocks = read_range(
    stored_blocks{store_, effect.queue, effect.partition}, {from, end});
  for_each_message(blocks, from, end, [&](const block_message& stored) {
    add_removed_until(stored.offset);
    const auto message = stored.view();
    const auto accepted =
      filter.accepts(*stored.block, message,
                     {name.queue, name.partition, before.filter_floor});
    if (dead_letters.contains(stored.offset) || (accepted && !*accepted))
      return true;
    if (job && job->status == job_status::dead && stored.offset + 1 == end) {
      add_failed(name, effect, stored.offset, "dropped", job->error);
      return true;
    }
    auto& item = add_item(history_list::acked, name);
    item.members.text("consumerGroup", effect.group);
    describe_message(item, name, message);
    if (is_after_expiry || effect.unfenced)
      item.members.boolean("withoutLease", true);
    if (!effect.cursor.lease_id.nil())
      item.members.boolean("leaseContinues", true);
    // Without dead letters, the last failure writes the same row as a success.
    const auto retries = stored.offset == before.cursor ? before.retries : 0;
    if (!accepted || (!job && queue && !keeps_dead_letters(queue->options) &&
                      retries >= queue->options.retry_limit))
      item.members.boolean("uncertain", true);
    return true;
  });
  add_removed_until(end);
}

// A consumer group also writes its subscription again when it is loaded.
void entry_describer::add(const put_group& effect) {
  const auto& group = effect.group;
  if (group.group == queue_mode_group ||
      read_row<group_record>(
        store_, key::group(effect.tenant, group.queue, group.group)))
    return;
  auto& item = line_of(effect.tenant).add(history_list::subscriptions, {});
  write_subscription_members(item.members, group);
  if (const auto queue =
        read_row<queue_record>(store_, key::queue(effect.tenant, group.queue)))
    describe_start(item, group, *queue);
  if (!group.where.empty())
    append_quoted(item.values.emplace_back("where", "").second, group.where);
}

void entry_describer::describe_start(history_item& item,
                                     const group_record& group,
                                     const queue_record& queue) const {
  if (const auto labelled = labelled_subscription(
        store_, queue.tenant, queue.name, labels_of(queue), group.group);
      labelled && labelled->created_at == group.created_at)
    item.members.key("queueLabels")
      .begin_object()
      .text("namespace", queue.name_space)
      .text("task", queue.task)
      .end_object();
  // The first group of an unordered queue gets this start without asking.
  if (queue.options.unordered && group.mode == subscription_mode::all &&
      group.since_index != former_groups::before_all)
    item.members.time("queueCreatedAt", queue.created_at);
}

// -- keys ---------------------------------------------------------------------

template <class Effect>
history_item* entry_describer::add_key(const Effect& effect,
                                       std::string_view value) {
  if (effect.ns == deleted_declarations_namespace ||
      effect.ns == expiry_marks_namespace ||
      effect.ns == events::disturbed_namespace ||
      effect.ns == events::dedup_namespace ||
      effect.ns == workflow_rewinds::mark_namespace)
    return nullptr;
  const auto [known, is_first] = values_.emplace(
    std::string_view{key::kv(effect.tenant, effect.ns, effect.key)}, "");
  if (is_first)
    if (auto row = read_row<kv_row>(store_, known->first);
        row && (row->expires_at == 0 || row->expires_at > entry_.stamp))
      known->second = std::move(row->value);
  const auto before = std::exchange(known->second, value);
  if (before.empty() && value.empty())
    return nullptr;
  auto& item = line_of(effect.tenant).add(history_list::keys, {effect.key});
  item.members.text("ns", effect.ns)
    .text("key", effect.key)
    .number("version", effect.version);
  item.add_value("before", before);
  item.add_value("after", value);
  return &item;
}

void entry_describer::add(const put_kv& effect) {
  if (effect.ns == events::kv_namespace)
    return audit_events_.push_back(&effect);
  if (effect.ns == events::dedup_namespace)
    return add_dedup_mark(effect);
  if (effect.ns == lock_space) {
    // An extension keeps the permit's version, and a renewal names it.
    const auto held =
      read_row<kv_row>(store_, key::kv(effect.tenant, effect.ns, effect.key));
    if (held && (effect.renewed != 0 || effect.version == held->version))
      return;
  }
  if (auto* item = add_key(effect, effect.value.view);
      item && effect.expires_at != 0)
    item->members.time("expiresAt", effect.expires_at);
}

void entry_describer::add(const erase_kv& effect) {
  if (auto* item = add_key(effect, ""))
    item->members.boolean("deleted", true);
}

// -- timers -------------------------------------------------------------------

std::optional<timer_record>
entry_describer::replace_timer(std::string_view row_key,
                               std::optional<timer_record> timer) {
  const auto [known, is_first] = timers_.emplace(row_key, std::nullopt);
  if (is_first)
    known->second = read_row<timer_record>(store_, row_key);
  return std::exchange(known->second, std::move(timer));
}

history_item& entry_describer::add_timer(const uuid& tenant,
                                         std::string_view action,
                                         const timer_record& timer) {
  auto& item = line_of(tenant).add(history_list::timers,
                                   {timer.timer_key, timer.partition});
  write_timer_members(item.members.text("action", action), timer);
  auto error_text = timer.last_error;
  decrypt_error_text(error_text, store_.payload_key);
  item.add_error(error_text);
  item.add_value("headers", timer.headers);
  item.add_value("data", timer.payload.view);
  return item;
}

std::optional<timer_record>
entry_describer::as_fired(timer_record timer) const {
  if (timer.runs && catch_up_id_.starts_with(timer.txn + "@"))
    timer.message_id = entry_.request_id;
  if (!pushed_ids_.contains(timer.message_id))
    return std::nullopt;
  return timer;
}

void entry_describer::add(const put_timer& effect) {
  const auto& timer = effect.timer;
  const auto before = replace_timer(
    key::timer(effect.tenant, timer.queue, timer.timer_key), timer);
  if (const auto fired = before ? as_fired(*before) : std::nullopt)
    add_timer(effect.tenant, "fired", *fired)
      .members.boolean("continues", true);
  auto& members = add_timer(effect.tenant, "scheduled", timer).members;
  if (!before)
    return;
  // Only a new schedule has a new creation time.
  if (before->created_at == timer.created_at &&
      (before->message_id == timer.message_id ||
       (before->runs && timer.runs &&
        before->runs->rule == timer.runs->rule))) {
    members.boolean("continues", true);
  } else {
    write_timer_members(members.key("replaces").begin_object(), *before);
    members.end_object();
  }
}

// The mark of a dedupId follows its timer. Its key is that id and the hash of
// the timer's name.
void entry_describer::add_dedup_mark(const put_kv& effect) {
  if (!last_timer_)
    return;
  const auto& timer = last_timer_->timer;
  const auto hash = std::to_string(id_hash(timer.queue, timer.timer_key));
  if (effect.key.ends_with(hash))
    line_of(last_timer_->tenant)
      .items.back()
      .members
      .text("dedupId", effect.key.substr(0, effect.key.size() - hash.size()))
      .time("dedupUntil", effect.expires_at);
}

void entry_describer::add(const erase_timer& effect) {
  const auto before = replace_timer(
    key::timer(effect.tenant, effect.queue, effect.timer_key), std::nullopt);
  if (!before)
    return;
  const auto fired = as_fired(*before);
  auto& item = add_timer(effect.tenant, fired ? "fired" : "cancelled",
                         fired.value_or(*before));
  // A timer whose message is a duplicate fires without a push.
  if (!fired && before->deliver_at <= entry_.stamp)
    item.members.boolean("uncertain", true);
}

void entry_describer::add(const file_timer_dead_letter& effect) {
  add_timer(effect.tenant, "dead_letter", effect.timer);
}

// -- audit events -------------------------------------------------------------

// It may be the tenant's last queue, and its event needs the tenant.
void entry_describer::add(const erase_queue& effect) {
  line_of(effect.tenant);
}

std::optional<uuid> entry_describer::find_tenant(const uuid& storage_tenant,
                                                 const uuid& candidate) const {
  const auto matches = [&](const uuid& tenant) {
    return events::storage_tenant(tenant) == storage_tenant;
  };
  for (const auto& line : lines_)
    if (line.tenant && matches(*line.tenant))
      return line.tenant;
  for (const auto& tenant : {default_tenant(), candidate})
    if (matches(tenant))
      return tenant;
  for (const auto& change : entry_.effects)
    if (const auto* group = std::get_if<change_group>(&change);
        group && matches(group->tenant))
      return group->tenant;
  for (auto rows = scan_prefix(store_, key::all_queues()); rows->valid();) {
    uuid tenant;
    std::string queue;
    require_key(key::parse_queue(rows->key(), tenant, queue));
    if (matches(tenant))
      return tenant;
    rows->seek(key::prefix_end(key::queues_of(tenant)));
  }
  return std::nullopt;
}

void entry_describer::add_audit_event(const put_kv& effect,
                                      const uuid& candidate) {
  const auto event = events::read(effect.key, effect.value.view);
  if (!event)
    throw persistence::read_failure{{errc::damaged, "invalid audit event"}};
  auto& item = line_of(find_tenant(effect.tenant, candidate))
                 .add(history_list::events, {});
  const auto add_text = [&](std::string_view name, const std::string& text) {
    if (!text.empty())
      item.members.text(name, text);
  };
  item.members.text("kind", event->kind);
  add_text("who", event->principal);
  add_text("queue", event->queue);
  add_text("consumerGroup", event->group);
  if (event->kind == "configured" && event->before.empty())
    for (const auto& change : entry_.effects)
      if (const auto* created = std::get_if<put_queue>(&change))
        write_all_options(item.members.key("options"), created->queue);
  // A replay by signature appends the error of its dead letters.
  constexpr std::string_view replayed = " replayed: ";
  if (const auto at = event->text.find(replayed);
      event->kind == "replayed" && at != std::string::npos) {
    append_quoted(item.values.emplace_back("text", "").second, event->text);
    item.redacted.text("text", event->text.substr(0, at) + " replayed");
  } else {
    add_text("text", event->text);
  }
  item.add_value("before", event->before);
  item.add_value("after", event->after);
}

} // namespace queen::actors
