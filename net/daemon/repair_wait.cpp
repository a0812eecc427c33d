#include "net/daemon/repair_wait.hpp"

#include "net/daemon/failure_policy.hpp"
#include "net/peer/peer_network.hpp"

#include <boost/asio/signal_set.hpp>
#include <spdlog/spdlog.h>

#include <csignal>

namespace queen::net {

namespace {

// A healthy cluster shows its data sooner than this.
constexpr std::chrono::seconds first_report{4}, report_interval{10};

} // namespace

result<bool> wait_for_source(actors::source_watch& watch, peer_options options,
                             actors::environment& env) {
  asio::io_context io{1}; // only this thread uses the watch
  asio::signal_set signals{io, SIGTERM, SIGINT};
  signals.async_wait([&](const boost::system::error_code&, int) { io.stop(); });
  peer_network::listener listener;
  listener.connected = [](raft::node_id) {};
  listener.failed = stop_process;
  listener.alive = [&](raft::node_id peer, const std::string& bytes) {
    asio::post(io, [&, peer, announced = actors::decode_announcement(bytes)] {
      watch.on_announcement(peer, announced);
    });
  };
  listener.arrived = [&](raft::node_id, actors::peer_message message) {
    asio::post(io, [&, now_us = env.steady_us(), message = std::move(message)] {
      if (const auto* raft = std::get_if<actors::raft_message>(&message.body))
        watch.on_message(message.group, raft->body, now_us);
      if (watch.proven())
        io.stop();
    });
  };
  peer_network peers{std::move(options)};
  TRY(peers.start(std::move(listener)));
  for (io.run_for(first_report); !io.stopped(); io.run_for(report_interval))
    spdlog::error("{}", watch.report());
  peers.stop();
  return watch.proven();
}

} // namespace queen::net
