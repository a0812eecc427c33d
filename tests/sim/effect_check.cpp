#include "tests/sim/effect_check.hpp"

#include "actors/consumer_group/labels.hpp"
#include "actors/consumer_group/readers.hpp"
#include "actors/domain/message_state.hpp"
#include "actors/domain/operations.hpp"
#include "actors/domain/stored_rows.hpp"
#include "config/ensure.hpp"
#include "tests/sim/encryption_check.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

persistence::memory_volume::rows copy_rows(const persistence::store& source) {
  persistence::memory_volume::rows out;
  const auto rows = source.scan("", "");
  for (rows->seek(""); rows->valid(); rows->next())
    out.emplace(rows->key(), rows->value());
  return out;
}

} // namespace

class effect_check::entry_rules {
public:
  entry_rules(const effect_check& replica, const domain::log_entry& entry)
    : replica_(replica), store_(replica.store_), entry_(entry) {}

  complaints violations() {
    for (const auto& effect : entry_.effects)
      std::visit([this](const auto& typed) { this->check(typed); }, effect);
    return std::move(violations_);
  }

private:
  void require(bool holds, const char* violation) {
    if (!holds)
      violations_.emplace_back(violation);
  }

  template <class Effect, class Predicate>
  bool entry_has(Predicate matches) const {
    return std::any_of(entry_.effects.begin(), entry_.effects.end(),
                       [&](const auto& effect) {
                         const auto* typed = std::get_if<Effect>(&effect);
                         return typed && matches(*typed);
                       });
  }

  bool has_row(std::string_view key) const {
    return store_.get(key).has_value();
  }

  std::optional<domain::queue_record> queue_of(domain::queue_id id) const {
    const auto address = domain::read_row<domain::queue_address>(
      store_, domain::key::queue_by_id(id));
    if (!address)
      return std::nullopt;
    return domain::read_row<domain::queue_record>(
      store_, domain::key::queue(address->tenant, address->name));
  }

  std::optional<domain::cursor_record>
  cursor_of(domain::queue_id queue, const std::string& group,
            domain::partition_id partition) const {
    return domain::read_row<domain::cursor_record>(
      store_, domain::key::cursor(queue, group, partition));
  }

  bool is_leased(const std::optional<domain::cursor_record>& cursor) const {
    return cursor && has_live_lease(*cursor, entry_.stamp);
  }

  template <class Effect>
  void check(const Effect&) {
    static_assert(domain::operation<Effect>::guard !=
                    domain::effect_guard::reservation,
                  "add a rule for what this effect's reservation protects");
  }

  // -- timers -----------------------------------------------------------------

  void check(const domain::append& effect) {
    for (const auto& message : effect.messages) {
      const auto row_key = replica_.timer_rows_.find(message.message_id);
      if (row_key == replica_.timer_rows_.end())
        continue;
      const auto timer =
        domain::read_row<domain::timer_record>(store_, row_key->second);
      require(timer && timer->message_id == message.message_id,
              "fires a timer that no longer exists");
      require(
        !timer ||
          (decrypted(timer->payload.view) == decrypted(message.payload.view) &&
           decrypted(timer->headers) == decrypted(message.headers)),
        "fires a timer with contents that it no longer has");
    }
  }

  // A new timer has the entry's stamp; any other continues a stored one.
  void check(const domain::put_timer& effect) {
    const auto& timer = effect.timer;
    require(timer.created_at == entry_.stamp ||
              has_row(domain::key::timer(effect.tenant, timer.queue,
                                         timer.timer_key)),
            "continues a timer that no longer exists");
  }

  void check(const domain::erase_timer& effect) {
    require(has_row(domain::key::timer(effect.tenant, effect.queue,
                                       effect.timer_key)),
            "ends a timer that no longer exists");
  }

  void check(const domain::file_timer_dead_letter& effect) {
    check(domain::erase_timer{effect.tenant, effect.timer.queue,
                              effect.timer.timer_key});
  }

  void check(const domain::erase_queue& effect) {
    require(effect.queue != 0 ||
              !domain::scan_prefix(
                 store_, domain::key::timers_of(effect.tenant, effect.name))
                 ->valid(),
            "collects timers along with unused subscriptions");
  }

  // -- dead letters -----------------------------------------------------------

  void check(const domain::erase_dead_letters& effect) {
    if (entry_has<domain::append>([](auto&) { return true; }))
      for (const auto& [queue, id] : effect.dead_letters)
        require(has_row(domain::key::dead_letter(queue, id)),
                "replays a dead letter that no longer exists");
  }

  void check(const domain::file_dead_letter& effect) {
    const auto cursor = cursor_of(effect.queue, effect.group, effect.partition);
    if (cursor && domain::is_leased(*cursor, effect.offset, entry_.stamp))
      require(
        actors::stored_blocks{store_, effect.queue, effect.partition}.holding(
          effect.offset) != nullptr,
        "dead-letters a leased message whose row is erased");
  }

  // -- keys -------------------------------------------------------------------

  void check(const domain::put_kv& effect) {
    const auto row_key =
      domain::key::kv(effect.tenant, effect.ns, effect.key).str();
    const auto last = replica_.last_writes_.find(row_key);
    if (effect.version != 0 && last != replica_.last_writes_.end() &&
        (last->second.version == effect.version ||
         last->second.version == effect.renewed))
      require(has_row(row_key), "extends a lock that has been swept");
  }

  void check(const domain::erase_kv& effect) {
    require(has_row(domain::key::kv(effect.tenant, effect.ns, effect.key)) ||
              entry_has<domain::put_kv>([&](auto& put) {
                return put.ns == effect.ns && put.key == effect.key;
              }),
            "deletes a key that has been swept");
  }

  void check(const domain::watch_space& effect) {
    if (has_row(domain::key::watched_namespace(effect.tenant, effect.ns)))
      return;
    require(domain::read_row<uint64_t>(store_,
                                       domain::key::kv_forgotten(effect.tenant))
                .value_or(0) <= effect.forgotten,
            "starts a change index that is unaware of an expiry");
    const auto prefix = domain::key::kv_of(effect.tenant, effect.ns);
    for (const auto& [row_key, write] : replica_.last_writes_)
      if (row_key.starts_with(prefix) && write.erased &&
          write.version > effect.forgotten + 1)
        require(std::any_of(effect.deleted.begin(), effect.deleted.end(),
                            [version = write.version](auto& known) {
                              return known.version == version;
                            }),
                "starts a change index that lacks a deletion");
  }

  // -- consumer groups --------------------------------------------------------

  // Only an operator pauses, so a paused subscription is a copy of a stored
  // one.
  void check(const domain::put_group& effect) {
    const auto& group = effect.group;
    require(!group.paused || has_row(domain::key::group(
                               effect.tenant, group.queue, group.group)),
            "restores a deleted subscription");
  }

  void check(const domain::change_group& effect) {
    const auto& group = effect.group;
    const auto by_labels =
      domain::key::groups_from(effect.tenant, actors::label_name_prefix);
    require(
      effect.erased || group.created_at == 0 ||
        has_row(domain::key::group(effect.tenant, group.queue, group.group)) ||
        domain::scan_prefix(store_, by_labels)->valid(),
      "changes a deleted subscription");
    const auto queue = domain::read_row<domain::queue_record>(
      store_, domain::key::queue(effect.tenant, group.queue));
    if (!effect.erased || !queue || group.group == domain::queue_mode_group)
      return;
    for (auto rows = domain::scan_prefix(
           store_, domain::key::cursors_of(queue->id, group.group),
           domain::key::cursor(queue->id, group.group, 1));
         rows->valid(); rows->next())
      require(entry_has<domain::erase_cursor>([&](auto& erase) {
                return domain::key::cursor(erase.queue, erase.group,
                                           erase.partition)
                         .str() == rows->key();
              }),
              "deletes a consumer group but leaves one of its cursors");
  }

  void check(const domain::put_cursor& effect) {
    if (!has_row(domain::key::queue_by_id(effect.queue)))
      return;
    const auto row =
      actors::stored_blocks{store_, effect.queue, effect.partition}.row();
    const auto before = cursor_of(effect.queue, effect.group, effect.partition);
    const auto& after = effect.cursor;
    if (!after.lease_id.nil() &&
        (!before || before->lease_id != after.lease_id))
      require(row && row->rows_from <= after.batch_start &&
                after.batch_end <= row->next,
              "leases messages that have no rows");
    if (row && before && after.cursor < before->cursor)
      require(after.cursor >= row->log_start,
              "seeks to messages that retention has removed");
  }

  // -- retention --------------------------------------------------------------

  void check(const domain::trim_partition& trim) {
    require(!entry_has<domain::trim_partition>([&](const auto& other) {
      return &other != &trim && other.partition == trim.partition;
    }),
            "trims one partition twice");
    const actors::stored_blocks blocks{store_, trim.queue, trim.partition};
    const auto row = blocks.row();
    const auto queue = queue_of(trim.queue);
    if (!row || !queue)
      return;
    bool consumed = true;
    for (const auto& [group, subscription] :
         actors::readers_of(store_, *queue)) {
      const auto cursor = cursor_of(trim.queue, group, trim.partition);
      consumed = consumed && actors::consumed_offset(subscription, cursor, *row,
                                                     blocks) >= trim.upto;
      require(trim.rows_from <= row->rows_from || !is_leased(cursor) ||
                trim.rows_from <= cursor->batch_start,
              "erases the rows of a live lease");
    }
    if (trim.upto <= row->log_start)
      return;
    const auto& options = queue->options;
    const auto age_us =
      entry_.stamp - blocks.holding(trim.upto - 1)->created_at();
    const auto is_older = [age_us](int64_t seconds) {
      return seconds != 0 && age_us >= seconds * second;
    };
    if (is_older(options.max_wait_time_seconds) ||
        (options.retention_enabled && is_older(options.retention_seconds)))
      return;
    if (options.retention_enabled &&
        is_older(options.completed_retention_seconds))
      require(consumed, "removes messages that a consumer group has not read");
    else
      require(false, "removes messages that the queue's options retain");
  }

  void check(const domain::erase_partitions& removal) {
    const auto queue = queue_of(removal.queue);
    if (!queue)
      return;
    for (const auto& reader : actors::readers_of(store_, *queue))
      for (const auto& partition : removal.partitions)
        require(
          !is_leased(cursor_of(removal.queue, reader.first, partition.id)),
          "removes a partition that has a live lease");
  }

  const effect_check& replica_;
  const persistence::store& store_;
  const domain::log_entry& entry_;
  complaints violations_;
};

effect_check::effect_check(const persistence::store& source)
  : store_(std::make_shared<persistence::memory_volume>(), "replica",
           copy_rows(source)) {
  ENSURE(applier_.load());
}

complaints effect_check::add(uint64_t index, const domain::log_entry& entry) {
  auto violations = entry_rules{*this, entry}.violations();
  remember(entry);
  const encryption_check encryption{store_, entry};
  const auto applied = applier_.apply(index, 1, entry);
  if (!applied || !applier_.commit())
    violations.emplace_back("cannot be applied");
  else
    encryption.add_violations(*applied, violations);
  for (auto& violation : violations)
    violation.insert(0, "entry " + std::to_string(index) + " ");
  return violations;
}

void effect_check::remember(const domain::log_entry& entry) {
  namespace key = domain::key;
  for (const auto& effect : entry.effects) {
    if (const auto* set = std::get_if<domain::put_timer>(&effect))
      timer_rows_[set->timer.message_id] =
        key::timer(set->tenant, set->timer.queue, set->timer.timer_key).str();
    else if (const auto* put = std::get_if<domain::put_kv>(&effect))
      last_writes_[key::kv(put->tenant, put->ns, put->key).str()] = {
        put->version, false};
    else if (const auto* erase = std::get_if<domain::erase_kv>(&effect))
      last_writes_[key::kv(erase->tenant, erase->ns, erase->key).str()] = {
        erase->version, true};
  }
}

} // namespace queen::sim
