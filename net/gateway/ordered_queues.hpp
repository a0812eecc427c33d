// Remembers which queues are ordered, so that admission can tell a batch of
// messages from a batch of jobs without waiting for the disk. Only estimates of
// memory depend on it. Belongs to one io thread.

#pragma once

#include "actors/domain/ids.hpp"
#include "net/gateway/io_port.hpp"
#include "net/gateway/read_executor.hpp"
#include "persistence/store/store.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

#include <chrono>

namespace queen::net {

class ordered_queues {
public:
  using time_point = std::chrono::steady_clock::time_point;
  using store_source = std::function<std::shared_ptr<const persistence::store>(
    const domain::uuid& tenant)>;

  /// `port` must be closed before this object is destroyed.
  ordered_queues(read_executor& reads, std::shared_ptr<io_port> port,
                 store_source store_of)
    : reads_(reads), port_(std::move(port)), store_of_(std::move(store_of)) {}

  /// False until a background read, which this call starts, has found the
  /// queue. It is read again every second while it is in use, because a deleted
  /// queue may return as an unordered one.
  bool contains(const domain::uuid& tenant, const std::string& queue);
  void tick(time_point now) { now_ = now; }

private:
  struct entry {
    time_point requested_at = time_point::min();
    time_point valid_until = time_point::min(); // of being ordered
  };

  void read(size_t key, const domain::uuid& tenant, const std::string& queue);

  read_executor& reads_;
  std::shared_ptr<io_port> port_;
  store_source store_of_;
  boost::unordered_flat_map<size_t, entry> entries_; // by a hash of the names
  size_t reads_in_flight_ = 0;
  time_point now_{};
};

} // namespace queen::net
