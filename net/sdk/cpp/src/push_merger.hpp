// Sends concurrent pushes to one queue in one request, and gives each caller
// the results that its own request would have had. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/request_merger.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <memory>

namespace queen::sdk {

class client_core;

class push_merger {
public:
  explicit push_merger(client_core& core) : core_(core) {}

  std::vector<push_result> push(const queue& target,
                                const std::vector<new_message>& items);

private:
  struct push_call;
  using lane = request_merger<push_call>;

  std::shared_ptr<lane> lane_of(const std::string& queue_name);
  void send(const std::vector<push_call*>& calls);

  client_core& core_;
  std::mutex mutex_;
  std::map<std::string, std::weak_ptr<lane>> lanes_; // by queue
};

} // namespace queen::sdk
