// Describes stored records for the history, under the names that the API's
// requests use, so that a client can create them again.

#pragma once

#include "actors/domain/effects.hpp"
#include "config/json/json_writer.hpp"

namespace queen::actors {

/// Without the payload, headers and error, which `--no-values` omits.
void write_timer_members(json_writer& out, const domain::timer_record& timer);
/// Without the filter, likewise.
void write_subscription_members(json_writer& out,
                                const domain::group_record& group);
/// Writes one object, which includes the labels.
void write_all_options(json_writer& out, const domain::queue_record& queue);

} // namespace queen::actors
