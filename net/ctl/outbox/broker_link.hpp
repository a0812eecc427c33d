// The relay's connection to a cluster, which fails over as the SDKs do. It
// leaves a request with an unknown outcome to the relay's recovery. Not
// thread-safe.

#pragma once

#include "net/sdk/cpp/client.hpp"
#include "net/sdk/cpp/src/channel.hpp"

namespace queen::ctl::outbox {

class broker_link {
public:
  explicit broker_link(client::options options);

  client::response send(client::request request);

private:
  client::response try_nodes(const client::request& request);

  client::options options_;
  sdk::client_options sdk_options_;
  sdk::node_selector nodes_{sdk_options_};
  sdk::token_source tokens_{sdk_options_};
  sdk::queue_definitions definitions_{sdk_options_};
  client::level_gate level_;
  sdk::channel channel_{sdk_options_, nodes_, tokens_, definitions_, level_};
};

} // namespace queen::ctl::outbox
