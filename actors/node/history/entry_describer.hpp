// Describes what one entry changes, from its effects and the store around it.
// Throws persistence::read_failure.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/node/history/history_line.hpp"
#include "actors/partition/group_filter.hpp"
#include "persistence/store/store.hpp"

#include <map>
#include <set>

namespace queen::actors {

class entry_describer {
public:
  /// The store must have exactly the earlier entries.
  entry_describer(const persistence::store& store,
                  const domain::log_entry& entry);

  /// Call once the store has the entry. An audit event stores only a hash of
  /// its tenant, which is looked up among the stored tenants and `candidate`.
  std::deque<history_line> finish(const applied_entry& applied,
                                  const domain::uuid& candidate);

private:
  struct partition_name {
    domain::uuid tenant;
    std::string queue, partition;
    bool is_job = false;
    domain::time_us max_age_us = 0; // of its messages; 0 means unlimited
  };

  /// Compiles only for the effects that are listed as needing no description.
  template <class Effect>
  void add(const Effect&);
  void add(const domain::put_cursor& effect);
  void add(const domain::file_dead_letter& effect);
  void add(const domain::cancel_messages& effect);
  void add(const domain::put_kv& effect);
  void add(const domain::erase_kv& effect);
  void add(const domain::put_timer& effect);
  void add(const domain::erase_timer& effect);
  void add(const domain::file_timer_dead_letter& effect);
  void add(const domain::erase_queue& effect);
  void add(const domain::put_group& effect);

  static void describe_message(history_item& item, const partition_name& name,
                               const domain::message_view& message);
  void add_acked(const partition_name& name, const domain::put_cursor& effect,
                 const domain::cursor_record& before, domain::offset_t from,
                 domain::offset_t end);
  group_filter filter_of(const partition_name& name,
                         const std::string& group) const;
  /// Whether the group could not have received the last message before its new
  /// cursor, so that no ack has moved the cursor.
  bool skips_unwanted(const partition_name& name,
                      const domain::put_cursor& effect) const;
  template <class Effect>
  history_item& add_failed(const partition_name& name, const Effect& effect,
                           domain::offset_t offset, std::string_view outcome,
                           std::string_view error_text);
  template <class Effect>
  history_item* add_key(const Effect& effect, std::string_view value);
  /// Adds the facts about its queue on which a new group's start depends.
  void describe_start(history_item& item, const domain::group_record& group,
                      const domain::queue_record& queue) const;
  /// The timer with the id of the message that it pushes in this entry, if any.
  std::optional<domain::timer_record>
  as_fired(domain::timer_record timer) const;
  void add_dedup_mark(const domain::put_kv& effect);
  void add_audit_event(const domain::put_kv& effect,
                       const domain::uuid& candidate);
  history_item& add_item(history_list list, const partition_name& name);
  history_item& add_timer(const domain::uuid& tenant, std::string_view action,
                          const domain::timer_record& timer);
  std::optional<domain::timer_record>
  replace_timer(std::string_view row_key,
                std::optional<domain::timer_record> timer);

  history_line& line_of(const std::optional<domain::uuid>& tenant);
  /// Empty if the partition has been deleted, so that the effect does nothing.
  std::optional<partition_name> find_name(domain::queue_id queue,
                                          domain::partition_id partition) const;
  std::optional<domain::uuid> find_tenant(const domain::uuid& storage_tenant,
                                          const domain::uuid& candidate) const;

  const persistence::store& store_;
  const domain::log_entry& entry_;
  std::deque<history_line> lines_;
  std::vector<const domain::put_kv*> audit_events_;
  const domain::put_timer* last_timer_ = nullptr; // of the previous effect
  std::set<domain::uuid> pushed_ids_;
  /// The transaction id of the message that has the request's id, as the run
  /// with which a timer catches up after a restore does.
  std::string catch_up_id_;
  std::set<domain::partition_id> cancelled_;
  // By row key. An entry can write a row several times.
  std::map<std::string, std::set<domain::offset_t>>
    dead_letters_; // of a cursor
  std::map<std::string, domain::cursor_record> cursors_;
  std::map<std::string, std::string> values_; // empty: absent
  std::map<std::string, std::optional<domain::timer_record>> timers_;
};

} // namespace queen::actors
