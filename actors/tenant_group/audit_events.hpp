// The audit events of administrative commands. Pure.

#pragma once

#include "actors/protocol/events.hpp"

namespace queen::actors {

/// Returns nothing if the command changed nothing. For a new queue, `before` is
/// absent and the event lists the differences from a queue created by a push.
std::optional<events::event>
to_audit_event(const domain::configure_queue& command,
               const std::optional<domain::queue_record>& before,
               const domain::queue_record& after,
               format_level level = serving_level);
events::event to_audit_event(const domain::delete_queue& command);
events::event to_audit_event(const domain::enable_encryption& command);
events::event to_audit_event(const domain::move_group& command);
events::event to_audit_event(const domain::subscribe_group& command);
events::event to_audit_event(const domain::pause_group& command);
events::event to_audit_event(const domain::set_flow& command,
                             const std::optional<domain::flow_policy>& before);
/// For a timer that is fired manually.
events::event to_audit_event(const domain::transaction& command,
                             const domain::timer_op& fired);

} // namespace queen::actors
