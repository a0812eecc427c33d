// The KV namespace that holds the permits of locks.

#pragma once

namespace queen::actors {

inline constexpr const char* lock_space = "queen-locks";

} // namespace queen::actors
