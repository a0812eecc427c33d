#include "tests/sim/held_mutexes.hpp"

#include <pthread.h>

namespace queen::sim {

// The symbols are those of the linker's --wrap option.
int real_lock(pthread_mutex_t*) asm("__real_pthread_mutex_lock");
int real_try_lock(pthread_mutex_t*) asm("__real_pthread_mutex_trylock");
int real_unlock(pthread_mutex_t*) asm("__real_pthread_mutex_unlock");
int counted_lock(pthread_mutex_t*) asm("__wrap_pthread_mutex_lock");
int counted_try_lock(pthread_mutex_t*) asm("__wrap_pthread_mutex_trylock");
int counted_unlock(pthread_mutex_t*) asm("__wrap_pthread_mutex_unlock");

namespace {

thread_local int held_mutex_count = 0;

int count_mutex_call(int status, int change) {
  if (status == 0)
    held_mutex_count += change;
  return status;
}

} // namespace

int counted_lock(pthread_mutex_t* mutex) {
  return count_mutex_call(real_lock(mutex), 1);
}

int counted_try_lock(pthread_mutex_t* mutex) {
  return count_mutex_call(real_try_lock(mutex), 1);
}

int counted_unlock(pthread_mutex_t* mutex) {
  return count_mutex_call(real_unlock(mutex), -1);
}

bool holds_mutex() {
  return held_mutex_count != 0;
}

} // namespace queen::sim
