#include "net/daemon/storage_monitor.hpp"

#include <spdlog/spdlog.h>

namespace queen::net {

namespace {

constexpr uint64_t scrub_bytes_per_second = 8 << 20;
constexpr uint64_t verify_bytes_per_second = 128 << 20;
constexpr std::chrono::milliseconds repair_poll_interval{200};

} // namespace

storage_monitor::storage_monitor(parts given)
  : parts_(std::move(given)), thread_([this](const std::stop_token& stop) {
      if (parts_.finish_repair)
        complete_repair(stop);
      if (!parts_.unverified.empty())
        verify(stop);
      while (parts_.scrub_interval.count() > 0 &&
             sleep(stop, parts_.scrub_interval))
        scrub(stop, parts_.stores, scrub_bytes_per_second);
    }) {}

void storage_monitor::complete_repair(const std::stop_token& stop) {
  while (!parts_.caught_up())
    if (!sleep(stop, repair_poll_interval))
      return;
  if (auto finished = parts_.finish_repair(); !finished)
    spdlog::warn("{}", finished.reason().detail);
  else
    spdlog::info("repair complete: this node has caught up");
}

void storage_monitor::verify(const std::stop_token& stop) {
  spdlog::info("verifying the store files in the background");
  if (scrub(stop, parts_.unverified, verify_bytes_per_second))
    spdlog::info("store verification complete");
}

bool storage_monitor::scrub(const std::stop_token& stop,
                            const store_list& stores,
                            uint64_t bytes_per_second) {
  const auto pace = [&](size_t bytes) {
    return sleep(stop,
                 std::chrono::microseconds(bytes * 1000000 / bytes_per_second));
  };
  bool complete = true;
  for (const auto* store : stores)
    if (auto checked = store->scrub(pace); !checked) {
      spdlog::warn("scrub incomplete: {}", checked.reason().detail);
      complete = false;
    }
  return complete && !stop.stop_requested();
}

bool storage_monitor::sleep(const std::stop_token& stop,
                            std::chrono::microseconds duration) {
  std::unique_lock lock{mutex_};
  return !wakeup_.wait_for(lock, stop, duration,
                           [&] { return stop.stop_requested(); });
}

} // namespace queen::net
