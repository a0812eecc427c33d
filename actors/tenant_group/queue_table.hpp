// The queues of a Raft group as its leader sees them: the stored ones, and
// those that commands in flight will create. Assigns the ids of new queues and
// partitions. Pure.

#pragma once

#include "actors/consumer_group/labels.hpp"
#include "actors/domain/commands.hpp"
#include "actors/domain/queue_options.hpp"
#include "actors/protocol/row_pin.hpp"
#include "config/error.hpp"

#include <map>
#include <memory>
#include <set>
#include <vector>

namespace queen::actors {

class queue_table {
public:
  struct entry {
    domain::queue_record record;
    bool stored = false;     // until then, every push to it must create it
    bool configured = false; // a configure command stores it
    uint32_t creators = 0;   // the unfinished transactions that would create it
    /// Pinned by the transactions that may create a partition.
    pin_source new_partitions = {};
  };

  /// `level` is the Raft group's. It decides the defaults of new queues.
  /// `retry_delay_ms` is their delay below `feature::patient_retries`.
  explicit queue_table(format_level level = newest_level,
                       uint32_t retry_delay_ms = 0)
    : level_(level), retry_delay_ms_(retry_delay_ms) {}

  /// Call when the entry that raises the level is proposed. Returns the queues
  /// whose options that entry changes.
  std::vector<const domain::queue_record*> raise_level(format_level level);

  void load(domain::queue_record record);
  void set_next_ids(domain::queue_id queue, domain::partition_id partition);

  entry* find(const domain::uuid& tenant, std::string_view name);
  entry* by_id(domain::queue_id id);
  /// Errors: queue_missing, also if only a push in flight would create it.
  result<void> require(const domain::uuid& tenant, const std::string& name);
  /// The first one whose name is not before `name`.
  entry* from(const domain::uuid& tenant, const std::string& name);

  /// The queue of that name, planned now when there is none.
  entry& ensure(const domain::uuid& tenant, const std::string& name,
                domain::time_us now);
  domain::partition_id plan_partition() { return next_partition_++; }

  /// The options that the queue would have after the command.
  domain::queue_options options_after(const domain::configure_queue& change);
  /// Applies configure's merge or replace to the planned record.
  entry& configure(const domain::configure_queue& change, domain::time_us now);

  /// An entry that carried the queue has applied.
  void stored(domain::queue_id id);
  /// False when there was none.
  bool erase(const domain::uuid& tenant, std::string_view name,
             bool keeps_groups = false);
  /// Removes a planned queue whose creators have all aborted. With
  /// `reserve_id`, the next queue of that name gets the same id.
  void abandon(domain::queue_id id, bool reserve_id);
  /// Drops the reserved ids for which `keep(tenant, name)` returns false.
  template <class Predicate>
  void keep_reserved_ids(Predicate keep) {
    std::erase_if(reserved_ids_, [&](auto& reserved) {
      return !keep(reserved.first.first, reserved.first.second);
    });
  }
  /// The entry that erases the queue has applied.
  void erased(domain::queue_id id) {
    erasing_.erase(id);
    keeping_groups_.erase(id);
  }
  /// Whether the rows stored under this name are about to be erased.
  bool erasing(const domain::uuid& tenant, std::string_view name) const {
    return erasing_id(tenant, name) != 0;
  }
  /// Whether those rows include the subscriptions.
  bool erases_groups(const domain::uuid& tenant, std::string_view name) const {
    const auto id = erasing_id(tenant, name);
    return id != 0 && !keeping_groups_.contains(id);
  }
  /// The queue that those rows belong to, or 0.
  domain::queue_id erasing_id(const domain::uuid& tenant,
                              std::string_view name) const;

  /// Whether `asked` would find any.
  bool has(const domain::uuid& tenant, const labels& asked) const {
    return labelled_.contains({tenant, asked});
  }
  /// Of at most `names_max` queues behind the name `after` those that `asked`
  /// finds; none: from the first one on.
  labelled_queues labelled(const domain::uuid& tenant, const labels& asked,
                           const std::optional<std::string>& after,
                           size_t names_max) const;

private:
  /// Those of an ordered queue that a push creates.
  domain::queue_options default_options() const;
  void count_labels(const domain::queue_record& of, bool there);

  format_level level_;
  uint32_t retry_delay_ms_;
  std::map<domain::uuid, std::map<std::string, entry, std::less<>>> queues_;
  std::map<domain::queue_id, std::pair<domain::uuid, std::string>> ids_;
  std::map<domain::queue_id, std::pair<domain::uuid, std::string>> erasing_;
  std::set<domain::queue_id> keeping_groups_; // among `erasing_`
  std::map<std::pair<domain::uuid, labels>, size_t> labelled_; // how many
  std::map<std::pair<domain::uuid, std::string>, domain::queue_id>
    reserved_ids_;
  domain::queue_id next_queue_ = 1;
  domain::partition_id next_partition_ = 1;
};

/// Sets one option by its wire name; false when there is no such option.
bool set_option(domain::queue_options& options,
                const domain::option_change& change,
                const domain::queue_options& defaults);

} // namespace queen::actors
