// Names the calling thread, for debuggers and `top`.

#pragma once

#include "actors/runtime/caf_internals/version.hpp"

#include <caf/detail/set_thread_name.hpp>

namespace queen::actors {

inline void set_thread_name(const char* name) {
  caf::detail::set_thread_name(name);
}

} // namespace queen::actors
