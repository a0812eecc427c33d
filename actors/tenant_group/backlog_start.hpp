// Recognizes a new consumer group that starts on stored messages. After a
// deployment has renamed a group, that processes all of them a second time.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

enum class backlog_start : uint8_t {
  none,
  first_reader,
  after_other_groups // they have read from the queue
};

/// Call before the subscription is stored. It reads the queue's newest 1,024
/// partitions, and does not apply the group's filter.
backlog_start classify_start(const persistence::store& store,
                             const domain::queue_record& queue,
                             const domain::group_record& subscription);

} // namespace queen::actors
