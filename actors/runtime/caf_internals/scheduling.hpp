// The parts of CAF that a replacement of its scheduler needs.

#pragma once

#include "actors/runtime/caf_internals/version.hpp"

#include <caf/detail/thread_safe_actor_clock.hpp>
#include <caf/detail/type_list.hpp>

namespace queen::actors {

using caf_actor_clock = caf::detail::thread_safe_actor_clock;
/// The last parameter of the factory that actor_system_config::load calls.
using caf_module_arguments = caf::detail::type_list<>;

} // namespace queen::actors
