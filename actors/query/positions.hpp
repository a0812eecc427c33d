// Where consumer groups stand in the partitions of queues, read from committed
// rows: what lists of groups, lags and depths are made of. Functions of the
// store alone, so that every node answers them without asking the leader.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store.hpp"

#include <functional>
#include <map>

namespace queen::actors::browse {

/// A partition, and what one group makes of it.
struct position {
  domain::partition_id partition = 0;
  std::string_view name;                // of the partition
  domain::offset_t start = 0, next = 0; // what the partition keeps
  bool read = false;                    // the group has a cursor there
  domain::cursor_record cursor;         // else it says where the group begins
  bool leased = false;                  // a batch of it is out
  uint64_t not_taken = 0;        // by its filter, of what it has not passed
  domain::offset_t oldest = 0;   // that it has not passed and takes
  uint64_t leased_not_taken = 0; // by its filter, within the batch that is out
  /// The filter was not applied to every message, so `pending` may be too high.
  bool approximate = false;

  /// Messages that the group has not passed, and those of them in its batch.
  uint64_t pending() const;
  uint64_t leased_messages() const;
};

/// In a partition that it has not read a group begins where its subscription
/// says, or at the first message without one.
enum class reach : uint8_t { read_partitions, all_partitions };

/// Where `group` stands in the partitions of a queue, in the order of their
/// ids.
void each_position(const persistence::store& from, domain::time_us now,
                   const domain::queue_record& queue, const std::string& group,
                   const std::optional<domain::group_record>& subscription,
                   reach which,
                   const std::function<void(const position&)>& visit);

/// The age of the oldest message that the group has not passed; 0: there is
/// none.
int64_t lag_us(const persistence::store& from, domain::time_us now,
               domain::queue_id queue, const position& of);

/// The queues of a tenant in the order of their names.
std::vector<domain::queue_record> queues_of(const persistence::store& from,
                                            const domain::uuid& tenant);
std::optional<domain::queue_record> queue_named(const persistence::store& from,
                                                const domain::uuid& tenant,
                                                const std::string& name);

/// Its own, or else the one by labels that covers the queue; none: neither.
std::optional<domain::group_record>
subscription_of(const persistence::store& from,
                const domain::queue_record& queue, const std::string& group);

/// The groups that read a queue, or will: by name, with their subscription when
/// they have one. Includes groups that pop by labels which the queue has.
std::map<std::string, std::optional<domain::group_record>>
groups_of(const persistence::store& from, const domain::queue_record& queue);

uint64_t count_dead_letters(const persistence::store& from,
                            domain::queue_id queue);

} // namespace queen::actors::browse
