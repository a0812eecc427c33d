#include "net/daemon/system_environment.hpp"

#include "config/ensure.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <random>

#include <ctime>
#include <openssl/rand.h>

namespace queen::net {

namespace {

std::mt19937_64 seeded() {
  std::random_device device;
  std::seed_seq seed{device(), device(), device(), device(),
                     device(), device(), device(), device()};
  return std::mt19937_64{seed};
}

} // namespace

system_environment::system_environment(bool by_hand) {
  if (by_hand)
    moved_.emplace(system_environment::steady_us());
}

int64_t system_environment::wall_us() {
  return std::chrono::duration_cast<std::chrono::microseconds>(
           std::chrono::system_clock::now().time_since_epoch())
    .count();
}

// std::chrono::steady_clock stands still while the machine is suspended, and a
// leader that wakes up would hold a lease that is long over.
int64_t system_environment::steady_us() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return now.tv_sec * int64_t{1000000} + now.tv_nsec / 1000;
}

uint64_t system_environment::random() {
  // One a thread: ids are minted on several, and none should wait.
  thread_local std::mt19937_64 generator = seeded();
  return generator();
}

void system_environment::secure_random(std::span<uint8_t> out) {
  // A call to the generator costs more than encrypting a small payload.
  constexpr int pool_size = 2048;
  thread_local std::array<uint8_t, pool_size> pool;
  thread_local size_t unused = 0;
  while (!out.empty()) {
    if (unused == 0) {
      ENSURE(RAND_bytes(pool.data(), pool_size) == 1);
      unused = pool_size;
    }
    const auto count = std::min(unused, out.size());
    unused -= count;
    std::copy_n(pool.data() + unused, count, out.data());
    out = out.subspan(count);
  }
}

} // namespace queen::net
