// What a call about a consumer group concerns: the group's subscriptions and
// its cursors, in one queue or in all. Found in committed rows, some at a time.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/tenant_group/queue_table.hpp"
#include "persistence/store.hpp"

namespace queen::actors {

class group_walk {
public:
  struct place {
    domain::queue_id queue = 0;
    domain::partition_id partition = 0;
  };

  /// `filter_floors`: the format level lets the seek of one partition leave the
  /// filter history of the others alone.
  explicit group_walk(std::shared_ptr<const domain::move_group> what,
                      bool filter_floors = true)
    : move_(std::move(what)), tenant_(move_->tenant), group_(move_->group),
      queue_(move_->queue), filter_floors_(filter_floors) {}
  explicit group_walk(const domain::subscribe_group& what)
    : subscribe_(what), tenant_(what.tenant), group_(what.group) {}

  /// True when all has been found. Looks at `rows` rows at most.
  bool go_on(const persistence::store& from, queue_table& queues, size_t rows);

  /// Partitions whose leases must be asked, found since it was last asked.
  std::vector<place> take() { return std::exchange(places_, {}); }
  /// How the subscriptions change.
  std::vector<domain::effect> changes() { return std::move(changes_); }

private:
  bool leaves() const {
    return move_ && move_->to == domain::group_target::nowhere;
  }
  void change(const persistence::store& from, const std::string& name);
  bool walk_partitions(const persistence::store& from, domain::queue_id queue,
                       size_t& rows);
  bool walk_labels(const persistence::store& from, size_t& rows);

  std::shared_ptr<const domain::move_group> move_; // or
  std::optional<domain::subscribe_group> subscribe_;
  domain::uuid tenant_;
  std::string group_;
  std::optional<std::string> queue_; // none: all
  bool filter_floors_ = true;
  std::string at_;                       // name of the queue that is looked at
  bool begun_ = false;                   // with it
  domain::partition_id after_ = 0;       // looked at there
  std::optional<std::string> label_row_; // where the walk over labels goes on
  bool queues_done_ = false;
  std::vector<place> places_;
  std::vector<domain::effect> changes_;
};

} // namespace queen::actors
