#include "net/broker.hpp"

#include "config/version.hpp"
#include "net/clock_mover.hpp"
#include "net/cores.hpp"
#include "net/edge.hpp"
#include "net/failure_policy.hpp"
#include "net/http/metrics/numbers.hpp"
#include "net/logging.hpp"
#include "net/peer/peer_network.hpp"
#include "net/service_manager.hpp"
#include "net/storage_monitor.hpp"
#include "net/system_environment.hpp"
#include "net/wiring.hpp"
#include "persistence/posix_disk.hpp"
#include "persistence/rocks_store.hpp"
#include "persistence/shared_resources.hpp"
#include "persistence/write_behind.hpp"

#include <boost/asio/ip/host_name.hpp>
#include <boost/asio/post.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

namespace queen::net {

namespace {

/// The history is worth no boot: one that cannot be read begins anew.
std::shared_ptr<history> open_history(const std::string& directory) {
  auto shared = persistence::make_shared_resources(2 << 20, 4 << 20, 64);
  auto opened = persistence::open_rocks_store(directory, shared);
  if (opened)
    if (auto sound = (*opened)->verify(); !sound)
      opened = sound.reason();
  if (!opened) {
    spdlog::warn("the numbers of the past are lost: {}",
                 opened.reason().detail);
    std::error_code failed;
    std::filesystem::remove_all(directory, failed);
    opened = persistence::open_rocks_store(directory, shared);
  }
  return opened ? std::make_shared<history>(std::move(*opened)) : nullptr;
}

/// Whether a repair is in progress.
result<bool> resume_repair(persistence::repair& repair,
                           const std::string& directory, bool has_peers) {
  if (!std::filesystem::is_directory(directory))
    return false;
  auto folder = repair.resume();
  if (!folder)
    return folder.reason();
  if (!*folder)
    return false;
  if (!has_peers)
    return error{errc::damaged, "the corrupt data of this node was moved to " +
                                  **folder +
                                  ", and it has no peers to copy from. Restore "
                                  "a backup (docs/backups.md)"};
  spdlog::warn("repair in progress: corrupt data was moved to {}; waiting for "
               "the data of the other members",
               **folder);
  return true;
}

storage_monitor::parts monitored(actors::node& node,
                                 const config::settings& settings,
                                 persistence::repair* repair) {
  storage_monitor::parts out;
  for (uint32_t group = 0; group < node.groups(); ++group)
    out.stores.push_back(
      &dynamic_cast<const persistence::scrubbable&>(node.store(group)));
  out.scrub_interval = std::chrono::seconds{settings.scrub_interval_s};
  out.repair = repair;
  out.caught_up = [&node] {
    for (uint32_t group = 0; group < node.groups(); ++group)
      if (!node.status(group).caught_up)
        return false;
    return true;
  };
  return out;
}

numbers::parts numbers_of(const config::settings& settings,
                          caf::actor_system& system, actors::node& node,
                          actors::environment& env,
                          std::shared_ptr<const peer_traffic> traffic) {
  numbers::parts out{system, node, env, settings.directory};
  out.hostname = asio::ip::host_name();
  out.port = settings.port;
  out.disk_high_percent = static_cast<unsigned>(settings.disk_high_percent);
  out.census_every = std::chrono::milliseconds{settings.metrics_flush_ms};
  out.traffic = std::move(traffic);
  out.past = open_history(settings.directory + "/history");
  out.lanes = [&workers = static_cast<worker_pool&>(system.scheduler())] {
    return workers.busy();
  };
  return out;
}

} // namespace

// Some tens of milliseconds of a busy node, in which a lease comes and goes.
static constexpr size_t rows_waiting_bytes = 2 << 20;

int refuse(const error& why) {
  spdlog::error("{}: {}", to_string(why.code), why.detail);
  return 1;
}

int run_broker(const config::settings& settings, const std::string& manager) {
  set_up_logging(settings);
  for (auto& warning : settings.warnings)
    spdlog::warn("{}", warning);
  if (!settings.odd_directory.empty()) {
    if (!std::filesystem::exists(settings.directory))
      return refuse({errc::bad_setting, settings.odd_directory});
    spdlog::warn("{}", settings.odd_directory);
  }
  for (auto& line : config::effective(settings))
    spdlog::info("setting {}", line);
  auto bounds = gateway_settings_of(settings);
  if (!bounds)
    return refuse(bounds.reason());
  auto place = cluster_place_of(settings);
  if (!place)
    return refuse(place.reason());
  bool clustered = !place->listen.empty();
  bool by_hand = settings.clock == "manual";
  if (by_hand)
    spdlog::warn(
      "QUEEN_CLOCK=manual: time stands still, and no lease, delay or "
      "timer ends before a test moves it");
  system_environment env{by_hand};
  auto payload_key = payload_key_of(settings);
  if (!payload_key)
    return refuse(payload_key.reason());
  persistence::posix_disk disk;
  persistence::repair repair{disk, settings.directory};
  const bool repairable =
    settings.auto_repair && place->peers.size() > 1 && !settings.raft_recover;
  auto repairing =
    resume_repair(repair, settings.directory, place->peers.size() > 1);
  if (!repairing)
    return refuse(repairing.reason());
  actors::node* running = nullptr;
  auto links = peer_options_of(settings, *place);
  links.alive = [&running] { return running->announce(); };
  auto traffic = links.traffic;
  // Outlives the actor system: actors are its ways out.
  peer_network peers{std::move(links)};
  // A quarter for RocksDB's blocks and one for single rows, half for what is
  // not in its files yet.
  auto shared = persistence::make_shared_resources(settings.memory_mb << 18,
                                                   settings.memory_mb << 19);
  auto rows_cached_bytes = (settings.memory_mb << 18) / settings.raft_groups;
  caf::actor_system_config config;
  config.load<worker_pool>();
  const auto cores = settings.cores ? settings.cores : cores_here();
  const actors::lane_plan lanes{lanes_for(cores)};
  config.set("scheduler.max-threads", lanes.count());
  caf::actor_system system{config};
  auto& workers = static_cast<worker_pool&>(system.scheduler());
  workers.tell(lanes.tables());
  // To try a larger machine's threads: this one would never be idle enough.
  if (cores > cores_here())
    workers.share_always();
  actors::node_parts parts;
  parts.env = &env;
  parts.disk = &disk;
  parts.lanes = lanes;
  parts.open_store = [&](const std::string& directory)
    -> result<std::unique_ptr<persistence::store>> {
    auto opened = persistence::open_rocks_store(directory, shared);
    if (!opened)
      return opened;
    if (auto opens = persistence::catch_read_failure(
          [&] { return opens_payloads(**opened, *payload_key); });
        !opens)
      return opens.reason();
    auto store = std::make_unique<persistence::write_behind>(
      std::move(*opened), rows_waiting_bytes, rows_cached_bytes,
      domain::key::looked_up_tables, domain::key::all_leases().front());
    store->payload_key = *payload_key;
    return std::unique_ptr<persistence::store>{std::move(store)};
  };
  parts.notice = [](const std::string& what) { spdlog::info("{}", what); };
  parts.fatal = stop_process;
  parts.store_failed = [&repair, repairable](const error& reason) {
    on_storage_failure(reason, repairable ? &repair : nullptr);
  };
  if (clustered)
    parts.link_to = [&](raft::node_id to, const raft::member& where) {
      return peers.link_to(system, to, where);
    };
  auto node_settings = node_settings_of(settings, *place, env);
  node_settings.repairing = *repairing;
  auto node = actors::node::boot(system, node_settings, parts);
  if (!node && node.reason().code == errc::damaged)
    parts.store_failed(node.reason());
  if (!node)
    return refuse(node.reason());
  running = node->get();
  auto stop = [&] {
    peers.stop();
    (*node)->stop();
    env.end();
  };
  if (clustered) {
    peer_network::listener tell;
    tell.arrived = [&](auto from, auto peer_message) {
      running->arrived(from, std::move(peer_message));
    };
    tell.connected = [&](auto with) { running->connected(with); };
    tell.disconnected = [&](auto with) { running->disconnected(with); };
    tell.alive = [&](auto from, auto& told) { running->heard(from, told); };
    tell.failed = parts.fatal;
    auto port = peers.start(std::move(tell));
    if (!port) {
      stop();
      return refuse(port.reason());
    }
    spdlog::info("node {} listens for others on {}", place->self,
                 place->listen);
  }
  asio::io_context io{1};
  std::shared_ptr<client_tls> tls;
  if (!settings.tls_cert.empty()) {
    auto opened = client_tls::open(settings.tls_cert, settings.tls_key);
    if (!opened) {
      stop();
      return refuse(opened.reason());
    }
    tls = std::move(*opened);
  }
  std::optional<gate_parts> gate;
  if (settings.jwt_enabled) {
    auto keys = key_source::open(io, key_places_of(settings));
    if (!keys) {
      stop();
      return refuse(keys.reason());
    }
    gate = gate_parts{std::move(*keys), gate_settings_of(settings)};
  }
  {
    const storage_monitor monitor{
      monitored(**node, settings, *repairing ? &repair : nullptr)};
    std::optional<clock_mover> clock;
    if (by_hand)
      clock.emplace(workers, **node, env);
    numbers counted{numbers_of(settings, system, **node, env, traffic)};
    edge http{io,
              http_threads_for(cores),
              workers,
              {system, **node, env, disk, settings, counted},
              *bounds,
              std::move(tls),
              std::move(gate)};
    if (clock)
      http.move_time_by(*clock);
    auto port = http.start();
    if (!port) {
      stop();
      return refuse(port.reason());
    }
    spdlog::info("queend {} listens on {}:{}, data in {}", version,
                 settings.bind_address, *port, settings.directory);
    if (auto told = tell_service_manager(manager, "READY=1"); !told)
      spdlog::warn("{}", told.reason().detail);
    io.run();
    counted.end();
  }
  stop();
  spdlog::info("stopped");
  return 0;
}

} // namespace queen::net
