// Finds the subscriptions and cursors that a command on a consumer group
// affects, in one queue or in all. Reads committed rows in slices.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/tenant_group/queue_table.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

class group_scan {
public:
  struct partition_ref {
    domain::queue_id queue = 0;
    domain::partition_id partition = 0;
  };

  explicit group_scan(std::shared_ptr<const domain::move_group> command)
    : move_(std::move(command)), tenant_(move_->tenant), group_(move_->group),
      queue_(move_->queue) {}
  explicit group_scan(const domain::subscribe_group& command)
    : subscribe_(command), tenant_(command.tenant), group_(command.group) {}

  /// Reads about `rows` rows. Returns true when the scan is complete.
  bool step(const persistence::store& store, queue_table& queues, size_t rows);

  /// The partitions found since the last call. Their leases must vote.
  std::vector<partition_ref> take_partitions() {
    return std::exchange(partitions_, {});
  }
  /// The effects on the subscriptions.
  std::vector<domain::effect> take_changes() {
    return std::exchange(changes_, {});
  }

private:
  bool deletes() const {
    return move_ && move_->to == domain::group_target::nowhere;
  }
  void change_subscription(const persistence::store& store,
                           const std::string& name);
  void subscribe_new_group(const persistence::store& store,
                           const domain::queue_record& queue);
  void erase_queue_state(const persistence::store& store,
                         domain::queue_id queue);
  bool scan_partitions(const persistence::store& store, domain::queue_id queue,
                       size_t& rows);
  bool erases_subscriptions() const {
    return deletes() && !move_->keeps_subscription;
  }
  bool scan_labels(const persistence::store& store, queue_table& queues,
                   size_t& rows);

  std::shared_ptr<const domain::move_group>
    move_; // either this or `subscribe_`
  std::optional<domain::subscribe_group> subscribe_;
  domain::uuid tenant_;
  std::string group_;
  std::optional<std::string> queue_; // absent: all queues
  std::string current_queue_;
  bool queue_started_ = false;
  domain::partition_id last_partition_ = 0;
  std::optional<std::string> label_row_; // where the label scan resumes
  bool queues_done_ = false;
  std::vector<partition_ref> partitions_;
  std::vector<domain::effect> changes_;
};

} // namespace queen::actors
