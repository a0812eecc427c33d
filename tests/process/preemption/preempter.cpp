// Preloaded into a node: a thread that unlocks a mutex sometimes sleeps, as if
// it had lost its processor. Every access to the store unlocks one, so handlers
// stop between two reads while other threads continue.

#include "tests/support/machine.hpp"

#include <cerrno>
#include <cstdlib>

#include <dlfcn.h>
#include <pthread.h>

namespace {

using unlock_function = int(pthread_mutex_t*);

// The allocator unlocks mutexes too, also before the constructor has run, so
// nothing here may allocate or need dynamic initialization.
queen::test::machine* shared_machine = nullptr;
std::atomic<unlock_function*> real_unlock{nullptr};
std::atomic<uint64_t> unlocks{0};

__attribute__((constructor)) void map_machine() {
  if (const auto* path = std::getenv("WORSE_MACHINE"))
    shared_machine = queen::test::machine::at(path);
}

} // namespace

extern "C" int pthread_mutex_unlock(pthread_mutex_t* mutex) noexcept {
  if (!real_unlock)
    real_unlock = reinterpret_cast<unlock_function*>(
      ::dlsym(RTLD_NEXT, "pthread_mutex_unlock"));
  const int status = real_unlock.load()(mutex);
  const auto period =
    shared_machine ? shared_machine->unlocks_per_preemption.load() : 0;
  // All threads share the count, so their interleaving decides which one stops.
  if (period != 0 && ++unlocks % period == 0) {
    const int saved_errno = errno;
    ::usleep(125U << (++shared_machine->preemptions % 6)); // up to 4 ms
    errno = saved_errno;
  }
  return status;
}
