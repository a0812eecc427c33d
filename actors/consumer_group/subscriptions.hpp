// Where a consumer group starts reading. Its first pop or seek decides, and the
// subscription is stored under the queue's name or under the pop's label
// selector. A subscription by labels applies to every queue that matches now or
// later, until the group has its own subscription on that queue.

#pragma once

#include "actors/consumer_group/labels.hpp"
#include "actors/domain/effects.hpp"
#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// The subscription that a group's first pop creates.
domain::group_record first_subscription(const domain::pop& pop,
                                        std::string name, domain::time_us now);

/// The subscription that a seek of a whole queue creates. The seek leaves a
/// cursor in every partition, so the group reads all of any other partition.
domain::group_record seek_subscription(std::string queue, std::string group);

/// Whether a seek created the subscription, and the group's first pop has yet
/// to set its filter and conflation.
bool awaits_first_pop(const std::optional<domain::group_record>& subscription);

/// Whether this is a subscription of the default group that only a pause has
/// created. A pop creates one in a job queue, and that one outlasts a pause.
bool only_holds_pause(const domain::group_record& subscription);

/// Whether a new group would start where the pop says. The default group can
/// only start at the oldest message.
bool states_start(const domain::pop& pop);

/// Whether a pop below format level 11 created the subscription, and named no
/// start.
bool has_default_start(const domain::group_record& subscription);

domain::group_record with_start_of(const domain::group_record& source,
                                   domain::group_record subscription);

/// The error for a new group beyond the limit.
error too_many_groups(uint32_t limit);

/// None if the group has no subscription under this name.
std::optional<domain::group_record>
stored_subscription(const persistence::store& store, const domain::uuid& tenant,
                    const std::string& name, const std::string& group);

/// The oldest subscription by labels that matches the queue, renamed to the
/// queue.
std::optional<domain::group_record>
labelled_subscription(const persistence::store& store,
                      const domain::uuid& tenant, const std::string& queue,
                      const labels& queue_labels, const std::string& group);

/// The subscription that applies: the group's own, or else one by labels.
std::optional<domain::group_record>
subscription_of(const persistence::store& store,
                const domain::queue_record& queue, const std::string& group);

/// Whether a partition in which the group has no cursor may have messages for
/// it.
bool may_have_messages(const std::optional<domain::group_record>& subscription,
                       const domain::partition_row& row);

} // namespace queen::actors
