// Decides which messages are suspects (suspect_gate.hpp). One expiry is usually
// a crash that the message did not cause, so it is isolated only from the
// second. Thread-safe.

#pragma once

#include "net/sdk/cpp/include/queen/types.hpp"

#include <map>
#include <mutex>

namespace queen::sdk {

class expiry_history {
public:
  /// Call it once for each delivery that has `after_expiry`.
  bool is_suspect(const message& input, int64_t delivery_limit) {
    // With so few deliveries, a harmless message cannot afford another crash.
    if (delivery_limit <= 3)
      return delivery_limit > 0;
    std::lock_guard lock{mutex_};
    if (last_.size() >= partitions_max)
      last_.clear();
    auto& last = last_[input.partition_id];
    // The attempt also rises with each further message of the expired batch.
    const bool follows_ack =
      input.delivery_attempt == last.attempt + 1 && input.offset > last.offset;
    last = {input.delivery_attempt, input.offset};
    return input.delivery_attempt > 2 && !follows_ack;
  }

private:
  static constexpr size_t partitions_max = 10'000;
  struct last_delivery {
    int64_t attempt = 0, offset = 0;
  };

  std::mutex mutex_;
  std::map<std::string, last_delivery> last_; // by partition id
};

} // namespace queen::sdk
