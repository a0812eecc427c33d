// Operations on a single live actor: show its full state, or passivate it.

#pragma once

#include "actors/diagnostics/inspection/inspected_node.hpp"
#include "actors/diagnostics/inspection/inspection_task.hpp"
#include "config/error.hpp"

namespace queen::actors {

/// Errors: not_found; timeout, if the tenant group does not say in time whether
/// the actor is loaded.
void show_actor(inspected_node node, const std::string& id,
                result_callback<result<inspected_actor>> on_done);

/// Errors: not_found; actor_busy, if the actor has work in flight or cannot be
/// passivated.
void passivate_actor(inspected_node node, const std::string& id,
                     result_callback<result<void>> on_done);

} // namespace queen::actors
