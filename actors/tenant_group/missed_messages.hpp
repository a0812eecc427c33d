// Describes the messages that a consumer group will not receive because its
// first pop came too late. After its queue was deleted and created again, an
// established consumer is such a group, and the broker may have forgotten it.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

#include <optional>
#include <string>

namespace queen::actors {

/// The text of a warning; none if the group misses nothing. Call before the
/// subscription is stored. It reads at most 1,024 partitions.
std::optional<std::string>
explain_missed_messages(const persistence::store& store,
                        const domain::queue_record& queue,
                        const domain::group_record& subscription);

} // namespace queen::actors
