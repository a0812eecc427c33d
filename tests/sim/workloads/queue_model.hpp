// A queue as the committed log describes it. Applying an entry also checks it
// against the rules for removal, retention, deduplication, timers and backoff.

#pragma once

#include "actors/domain/effects.hpp"
#include "tests/sim/checkers/history.hpp"

#include <map>
#include <set>

namespace queen::sim {

class queue_model {
public:
  struct stored_message {
    domain::uuid id;
    std::string transaction_id, payload;
    domain::time_us created_at = 0;
    uint64_t bytes = 0;
    domain::offset_t row_first = 0; // a row is erased whole
  };
  struct group_position {
    domain::cursor_record cursor;
    domain::time_us granted_at = 0;
  };
  struct partition {
    std::string name;
    std::vector<stored_message> messages; // all that it ever had, by offset
    domain::offset_t log_start = 0, rows_from = 0;
    domain::time_us emptied_at = 0; // when its last row was erased
    std::set<domain::uuid> dead_letters;
    std::map<std::string, group_position> groups;
    bool removed = false;

    bool is_empty() const { return rows_from == messages.size(); }
  };

  /// `queue` must have no partitions yet. Only `seeking_group` may move its
  /// cursors back.
  queue_model(domain::queue_record queue, std::string seeking_group)
    : queue_(std::move(queue)), seeking_group_(std::move(seeking_group)) {}

  complaints apply(const domain::log_entry& entry);

  const domain::queue_record& queue() const { return queue_; }
  /// Includes the removed ones.
  const std::map<domain::partition_id, partition>& partitions() const {
    return partitions_;
  }
  bool has_appended(const domain::uuid& message) const {
    return appended_.contains(message);
  }
  bool has_backlog(const std::string& group) const;
  bool has_timers() const { return !timers_.empty(); }
  uint64_t stored_bytes() const { return stored_bytes_; }
  bool is_full() const;

private:
  struct pending_timer {
    std::string partition, transaction_id;
  };

  template <class Effect>
  void apply_effect(const Effect&) {}
  void apply_effect(const domain::put_queue& effect);
  void apply_effect(const domain::ensure_partition& effect);
  void apply_effect(const domain::append& effect);
  void apply_effect(const domain::put_cursor& effect);
  void apply_effect(const domain::erase_cursor& effect);
  void apply_effect(const domain::file_dead_letter& effect);
  void apply_effect(const domain::erase_dead_letters& effect);
  void apply_effect(const domain::trim_partition& effect);
  void apply_effect(const domain::erase_partitions& effect);
  void apply_effect(const domain::put_timer& effect);
  void apply_effect(const domain::erase_timer& effect);
  void apply_effect(const domain::file_timer_dead_letter& effect);

  /// Null if it is in another queue, or was removed.
  partition* find(domain::queue_id queue, domain::partition_id id);
  void check_duplicate(const partition& target, const stored_message& added);
  void check_backoff(const partition& target, const group_position& before,
                     const domain::cursor_record& after);
  void check_removal(const partition& target);
  void check_fired(const pending_timer& timer);
  void report(const std::string& partition_name, const std::string& problem);

  domain::queue_record queue_;
  std::string seeking_group_;
  std::map<domain::partition_id, partition> partitions_;
  std::map<std::string, domain::partition_id> by_name_; // not the removed ones
  std::set<domain::uuid> appended_;
  // By partition name and transaction id, so that it outlasts a removal.
  std::map<std::pair<std::string, std::string>, domain::time_us> last_pushed_;
  std::map<std::string, pending_timer> timers_;
  uint64_t stored_bytes_ = 0;
  // Of the entry that is being applied.
  domain::time_us stamp_ = 0;
  std::vector<pending_timer> fired_;
  complaints failures_;
};

} // namespace queen::sim
