// Spawns an actor from a function that has no arguments.

#pragma once

#include <caf/actor_system.hpp>

#include <utility>

namespace queen::actors {

/// Like `system.spawn(closure)`, which dereferences a null pointer to its empty
/// tuple of arguments in CAF 0.17. This passes an unused argument instead.
template <caf::spawn_options Options = caf::no_spawn_options, class Closure>
auto spawn_closure(caf::actor_system& system, Closure closure) {
  auto spawn = [&]<class Result, class... Self>(Result (Closure::*)(Self...)
                                                  const) {
    return system.spawn<Options>(
      [body = std::move(closure)](Self... self, bool) -> Result {
        return body(self...);
      },
      true);
  };
  return spawn(&Closure::operator());
}

} // namespace queen::actors
