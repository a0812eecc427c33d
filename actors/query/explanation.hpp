// Dry runs of pop and seek on committed state: which rule holds back each
// partition's messages, and how many messages a seek would redeliver or skip.

#pragma once

#include "actors/consumer_group/labels.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/query/long_read.hpp"
#include "actors/query/positions.hpp"

#include <deque>
#include <functional>

namespace queen::actors::queries {

/// A consumer group's position in one partition.
struct group_position {
  domain::partition_row row;
  std::optional<domain::cursor_record> cursor;
  domain::offset_t offset = 0; // of the next message
};

/// Returns why the group cannot receive the partition's messages now. If
/// several rules apply, the one that ends last wins. Returns nothing if no
/// message is pending.
std::optional<domain::held_partition>
hold_of(const domain::queue_record& queue,
        const std::optional<domain::group_record>& subscription,
        const group_position& position, const block_reader& blocks,
        domain::time_us now, const persistence::payload_key_ptr& key = nullptr);
std::optional<domain::held_partition>
hold_of(const persistence::store& store, domain::time_us now,
        const domain::queue_record& queue,
        const std::optional<domain::group_record>& subscription,
        const position& progress);

/// Visits the partitions that a consumer group reads, in slices.
class position_scan {
public:
  struct queue_scan {
    domain::queue_record record;
    std::optional<domain::group_record> subscription;
    row_scan partitions;
  };
  /// Returns false to stop the scan.
  using visitor = std::function<bool(const queue_scan&, domain::partition_id,
                                     const group_position&)>;

  explicit position_scan(const domain::pop& command, domain::time_us now);
  explicit position_scan(const domain::move_group& command);
  /// Returns true when the scan is complete.
  bool step(const persistence::store& store, size_t& budget,
            const visitor& visit);

private:
  void add(const persistence::store& store, std::string_view record);
  bool visit_partition(const persistence::store& store, const queue_scan& entry,
                       std::string_view row_key, std::string_view value,
                       const visitor& visit) const;

  std::string group_;
  std::optional<std::string> name_, partition_;
  labels labels_; // used if `name_` is empty
  std::optional<domain::group_record>
    initial_subscription_; // for a group that has never popped
  row_scan queues_;
  std::deque<queue_scan> remaining_;
};

class pop_explanation final : public long_read {
public:
  pop_explanation(const domain::pop& command, domain::time_us now)
    : now_(now), positions_(command, now) {}
  bool step(const persistence::store& store, size_t& budget) override;
  domain::reply take() override { return std::move(reply_); }

private:
  domain::time_us now_;
  position_scan positions_;
  domain::explain_reply reply_;
};

class seek_preview final : public long_read {
public:
  explicit seek_preview(const domain::move_group& command)
    : command_(command), positions_(command) {}
  bool step(const persistence::store& store, size_t& budget) override;
  domain::reply take() override { return reply_; }

private:
  domain::move_group command_;
  position_scan positions_;
  domain::seek_preview_reply reply_;
};

} // namespace queen::actors::queries
