#include "net/ctl/outbox/broker_link.hpp"

#include <utility>

namespace queen::ctl::outbox {

static sdk::client_options to_sdk_options(const client::options& options) {
  sdk::client_options converted;
  for (const auto& server : options.servers)
    converted.urls.push_back(server.text());
  converted.insecure = options.connect.insecure;
  converted.ca_file = options.connect.ca_file;
  // The relay has its own log.
  converted.logger = [](const std::string&) {};
  return converted;
}

broker_link::broker_link(client::options options)
  : options_(std::move(options)), sdk_options_(to_sdk_options(options_)) {}

client::response broker_link::send(client::request request) {
  request.stop = options_.connect.stop;
  if (!options_.token.empty())
    request.headers["Authorization"] = "Bearer " + options_.token;
  auto response = try_nodes(request);
  if (response.status != 401 || !options_.reload_token)
    return response;
  auto fresh = options_.reload_token();
  if (!fresh || *fresh == options_.token)
    return response;
  options_.token = std::move(*fresh);
  request.headers["Authorization"] = "Bearer " + options_.token;
  return try_nodes(request);
}

client::response broker_link::try_nodes(const client::request& request) {
  auto nodes_left = nodes_.size();
  return channel_.send(request, [&](const client::response& failed) {
    return sdk::reaction_to(failed).next == client::failover::action::move &&
           !failed.may_have_applied && --nodes_left > 0;
  });
}

} // namespace queen::ctl::outbox
