// The periodic checks of a node that may wait for its disk. They have their own
// thread, and publish their results in the maintenance status.

#pragma once

#include "net/api/node_task.hpp"
#include "net/daemon/periodic_thread.hpp"

namespace queen::net {

class storage_probe {
public:
  /// Returns after the first checks.
  explicit storage_probe(const node_services& services);

private:
  void measure_disk() const;
  void verify_encryption_keys() const;

  const node_services& services_;
  std::optional<periodic_thread> thread_;
};

} // namespace queen::net
