#include "actors/query/entity.hpp"

#include "actors/domain/message_state.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/domain/tenant_keys.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/query/explanation.hpp"
#include "actors/query/positions.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;

namespace {

class entity_reader {
public:
  entity_reader(const persistence::store& store, time_us now,
                const uuid& tenant, const entity_filter& filter)
    : store_(store), now_(now), tenant_(tenant), filter_(filter) {}

  entity_view read() && {
    each_section(key::keys_of_tenant(tenant_), &key::parse_kv, &key::kv_of,
                 [&](const std::string& ns) { read_keys(ns); });
    // A timer's queue need not exist yet.
    each_section(key::timers_of_tenant(tenant_), &key::parse_timer,
                 &key::timers_of,
                 [&](const std::string& queue) { read_timers(queue); });
    for (const auto& queue : queues_of(store_, tenant_))
      if (filter_.scope.allows_queue(queue.name))
        read_queue(queue);
    std::stable_sort(
      view_.messages.begin(), view_.messages.end(),
      [](auto& a, auto& b) { return a.created_at > b.created_at; });
    std::stable_sort(
      view_.timers.begin(), view_.timers.end(),
      [](auto& a, auto& b) { return a.deliver_at < b.deliver_at; });
    return std::move(view_);
  }

private:
  static constexpr std::string_view separators = "/:";
  static constexpr size_t payload_bytes_max = 64 << 10;
  static constexpr size_t response_bytes_max = 8 << 20;
  static constexpr size_t row_overhead_bytes = 512;
  /// A scanned row counts once more for each this many bytes.
  static constexpr size_t scan_unit_bytes = 16 << 10;

  struct named_partition {
    partition_id id = 0;
    partition_row row;
  };
  struct dead_messages {
    std::set<uuid> ids;
    bool complete = true;
  };

  bool matches(std::string_view name) const {
    const auto length = filter_.name.size();
    return name.starts_with(filter_.name) &&
           (name.size() == length || separators.contains(name[length]));
  }

  /// Visits the namespaces or queues of a table with one seek each.
  template <class Parse, class Prefix, class Visit>
  void each_section(const std::string& table, Parse parse, Prefix prefix_of,
                    Visit visit) const {
    const auto rows = store_.scan(table, key::prefix_end(table));
    for (rows->seek(table); rows->valid();) {
      uuid owner;
      std::string section, name;
      if (!parse(rows->key(), owner, section, name)) {
        rows->next();
        continue;
      }
      visit(section);
      rows->seek(key::prefix_end(prefix_of(tenant_, section)));
    }
  }

  /// Calls `visit(name, value)` for the entity's rows until it returns false.
  /// The keys below `section` must end in the raw name.
  template <class Visit>
  void each_named(const std::string& section, Visit visit) const {
    const auto exact = section + filter_.name;
    if (auto value = store_.get(exact); value && !visit(filter_.name, *value))
      return;
    for (const char separator : separators) {
      const auto rows = scan_prefix(store_, exact + separator);
      for (; rows->valid(); rows->next())
        if (!visit(rows->key().substr(section.size()), rows->value()))
          return;
    }
  }

  /// Visits the last rows of a section. Returns whether that was all of them.
  template <class Visit>
  bool scan_bounded(const char* list, const std::string& queue,
                    const std::string& section, Visit visit) {
    const auto end = key::prefix_end(section);
    const auto rows = store_.scan(section, end);
    size_t cost = 0;
    for (rows->seek_for_prev(end); rows->valid(); rows->prev()) {
      if (cost >= filter_.scan_limit) {
        view_.gaps.insert({list, queue, true});
        return false;
      }
      cost += 1 + rows->value().size() / scan_unit_bytes;
      visit(rows->value());
    }
    return true;
  }

  /// Reserves room for one row, or records that the list is incomplete.
  bool admit(const char* list, const std::string& source, size_t bytes) {
    auto& count = counts_[{list, source}];
    if (count == filter_.limit || bytes_ >= response_bytes_max) {
      view_.gaps.insert({list, source, false});
      return false;
    }
    ++count;
    bytes_ += row_overhead_bytes + source.size() + bytes;
    return true;
  }

  entity_view::json_text readable(std::string_view stored) const {
    if (stored.size() > payload_bytes_max)
      return {};
    std::string text{stored};
    if (decrypt_payload(text, store_.payload_key) == payload_state::key_missing)
      return {};
    return text;
  }

  void read_keys(const std::string& ns) {
    if (!filter_.scope.allows_namespace(ns))
      return;
    each_named(key::kv_of(tenant_, ns),
               [&](std::string_view name, std::string_view value) {
                 auto row = stored_row<kv_row>(value);
                 if (row.expires_at != 0 && row.expires_at <= now_)
                   return true;
                 if (!admit("keys", ns, name.size() + value.size()))
                   return false;
                 if (!decrypt_value(row.value, store_.payload_key))
                   row.value.clear();
                 view_.keys.push_back({ns, std::string{name}, std::move(row)});
                 return true;
               });
  }

  bool add_timer(const timer_record& row) {
    auto payload = readable(row.payload.view);
    if (!admit("timers", row.queue,
               payload.size() + row.timer_key.size() + row.partition.size() +
                 row.last_error.size()))
      return false;
    view_.timers.push_back({row.queue, row.timer_key, row.partition,
                            row.last_error, row.deliver_at,
                            std::move(payload)});
    return true;
  }

  void read_timers(const std::string& queue) {
    if (filter_.scope.allows_queue(queue))
      each_named(key::timers_of(tenant_, queue),
                 [&](std::string_view, std::string_view value) {
                   return add_timer(stored_row<timer_record>(store_, value));
                 });
  }

  /// Finds the timers that have another key, but fire into the entity.
  void search_timers(const std::string& queue) {
    scan_bounded("timers", queue, key::timers_of(tenant_, queue),
                 [&](std::string_view value) {
                   const auto row = stored_row<timer_record>(store_, value);
                   if (matches(row.partition) && !matches(row.timer_key))
                     add_timer(row);
                 });
  }

  /// The most recently written come first.
  std::vector<named_partition> find_partitions(const queue_record& queue) {
    std::vector<named_partition> found;
    each_named(key::partition_names_of(queue.id),
               [&](std::string_view, std::string_view value) {
                 if (!admit("partitions", queue.name, 0))
                   return false;
                 const auto id = stored_row<uint64_t>(value);
                 if (auto row = stored_blocks{store_, queue.id, id}.row())
                   found.push_back({id, std::move(*row)});
                 return true;
               });
    std::stable_sort(found.begin(), found.end(), [](auto& a, auto& b) {
      return a.row.last_at > b.row.last_at;
    });
    return found;
  }

  /// Queues that remove idle partitions count dead letters by partition.
  bool may_have_dead_letters(const queue_record& queue,
                             const std::vector<named_partition>& found) const {
    const auto accounts =
      read_row<queue_accounts>(store_, key::accounts(queue.id));
    return !accounts || !accounts->lists_idle ||
           !accounts->dead_letters_from.empty() ||
           view_.gaps.contains({"partitions", queue.name, false}) ||
           std::any_of(found.begin(), found.end(), [](auto& partition) {
             return partition.row.dead_letters > 0;
           });
  }

  dead_messages search_dead_letters(const queue_record& queue) {
    dead_messages dead;
    dead.complete = scan_bounded(
      "deadLetters", queue.name, key::dead_letters_of(queue.id),
      [&](std::string_view value) {
        auto row = stored_row<dead_letter_row>(store_, value);
        if (!matches(row.partition_name) ||
            !filter_.scope.allows_group(row.group))
          return;
        dead.ids.insert(row.message_id);
        const auto other_bytes = value.size() - row.payload.size();
        row.payload = readable(row.payload);
        row.payload.shrink_to_fit();
        if (admit("deadLetters", queue.name, other_bytes + row.payload.size()))
          view_.dead_letters.push_back({queue.name, std::move(row)});
      });
    return dead;
  }

  /// Adds the group's backlog, and returns its cursor.
  cursor_record read_backlog(const queue_record& queue,
                             const named_partition& partition,
                             const std::string& group,
                             const std::optional<group_record>& subscription) {
    const stored_blocks blocks{store_, queue.id, partition.id};
    const auto stored = read_row<cursor_record>(
      store_, key::cursor(queue.id, group, partition.id));
    auto cursor = stored.value_or(cursor_record{});
    cursor.cursor =
      consumed_offset(subscription, stored, partition.row, blocks);
    const auto hold =
      hold_of(queue, subscription, {partition.row, stored, cursor.cursor},
              blocks, now_, store_.payload_key);
    if (!hold || hold->reason == hold_reason::older)
      return cursor;
    if (hold->reason == hold_reason::filtered)
      cursor.cursor = partition.row.next;
    else if (admit("backlog", queue.name,
                   group.size() + partition.row.name.size() +
                     cursor.last_error.size()))
      view_.backlog.push_back({group, *hold, cursor});
    return cursor;
  }

  entity_view::status status_of(const partition_row& row,
                                const message_view& message,
                                const std::vector<cursor_record>& cursors,
                                const dead_messages& dead) const {
    using status = entity_view::status;
    if (dead.ids.contains(message.message_id))
      return status::dead_letter;
    bool pending = cursors.empty() && message.offset >= row.cancelled_end;
    for (const auto& cursor : cursors) {
      if (message.offset < cursor.cursor)
        continue;
      if (is_leased(cursor, message.offset, now_))
        return status::processing;
      pending = true;
    }
    if (pending)
      return status::pending;
    return dead.complete ? status::completed : status::consumed;
  }

  void read_messages(const queue_record& queue,
                     const named_partition& partition,
                     const std::vector<cursor_record>& cursors,
                     const dead_messages& dead) {
    const auto& row = partition.row;
    for_each_message_backward(
      stored_blocks{store_, queue.id, partition.id}, row.log_start, row.next,
      [&](block_message stored) {
        const auto message = stored.view();
        auto payload = readable(message.payload);
        if (!admit("messages", queue.name,
                   payload.size() + row.name.size() +
                     message.transaction_id.size()))
          return false;
        view_.messages.push_back(
          {queue.name, row.name, std::string{message.transaction_id},
           partition.id, message.offset, message.created_at,
           message.trace_id.value_or(uuid{}),
           status_of(row, message, cursors, dead), std::move(payload)});
        return true;
      });
  }

  void read_queue(const queue_record& queue) {
    const auto partitions = find_partitions(queue);
    if (partitions.empty())
      return;
    search_timers(queue.name);
    const auto dead = may_have_dead_letters(queue, partitions)
                        ? search_dead_letters(queue)
                        : dead_messages{};
    const auto groups = readers_of(store_, queue);
    for (const auto& partition : partitions) {
      std::vector<cursor_record> cursors;
      for (const auto& [group, subscription] : groups)
        if (filter_.scope.allows_group(group))
          cursors.push_back(
            read_backlog(queue, partition, group, subscription));
      read_messages(queue, partition, cursors, dead);
    }
  }

  const persistence::store& store_;
  time_us now_;
  uuid tenant_;
  const entity_filter& filter_;
  entity_view view_;
  /// By list, and queue or namespace.
  std::map<std::pair<std::string, std::string>, size_t> counts_;
  size_t bytes_ = 0;
};

} // namespace

entity_view read_entity(const persistence::store& store, time_us now,
                        const uuid& tenant, const entity_filter& filter) {
  return entity_reader{store, now, tenant, filter}.read();
}

} // namespace queen::actors::queries
