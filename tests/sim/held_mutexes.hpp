// The simulator has one thread, so it must not suspend a handler that holds a
// mutex. The linker redirects the program's mutex calls to a counter.

#pragma once

namespace queen::sim {

bool holds_mutex();

} // namespace queen::sim
