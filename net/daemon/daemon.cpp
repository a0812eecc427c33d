#include "net/daemon/daemon.hpp"

#include "actors/node/buffered_store.hpp"
#include "actors/replication/snapshot/snapshot_names.hpp"
#include "config/version.hpp"
#include "net/daemon/archive_config.hpp"
#include "net/daemon/backup_scheduler.hpp"
#include "net/daemon/certificate_expiry.hpp"
#include "net/daemon/clock_driver.hpp"
#include "net/daemon/election_timeout.hpp"
#include "net/daemon/failure_policy.hpp"
#include "net/daemon/frontend.hpp"
#include "net/daemon/logging.hpp"
#include "net/daemon/misplaced_tenants.hpp"
#include "net/daemon/open_files.hpp"
#include "net/daemon/platform.hpp"
#include "net/daemon/repair_wait.hpp"
#include "net/daemon/service_manager.hpp"
#include "net/daemon/storage_monitor.hpp"
#include "net/daemon/system_environment.hpp"
#include "net/daemon/wiring.hpp"
#include "net/metrics/history_store.hpp"
#include "net/metrics/node_metrics.hpp"
#include "net/peer/peer_network.hpp"
#include "net/scheduler/cores.hpp"
#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/rocks/store_files.hpp"
#include "persistence/store/rocks_store.hpp"
#include "persistence/store/shared_resources.hpp"

#include <boost/asio/ip/host_name.hpp>
#include <boost/asio/steady_timer.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <spdlog/spdlog.h>

#include <cstdio>
#include <filesystem>
#include <thread>

namespace queen::net {

namespace {

// Rows of some tens of milliseconds on a busy node. Most leases end within that
// time and never reach RocksDB.
constexpr size_t write_buffer_bytes_min = 2 << 20,
                 write_buffer_bytes_max = 8 << 20;
constexpr std::chrono::seconds maintenance_interval{1};

/// Metrics history is not worth a failed boot: null if it cannot be opened.
std::shared_ptr<metrics_history> open_history(const std::string& directory) {
  auto opened = open_history_store(directory);
  if (opened)
    return std::make_shared<metrics_history>(std::move(*opened));
  spdlog::warn("the metrics history is not stored: {}", opened.reason().detail);
  return nullptr;
}

/// A node removes its snapshots by name, so it must not adopt a directory in
/// which something else has such a name.
result<void> check_snapshot_names(const std::string& directory) {
  const auto prefix = directory + actors::snapshots_directory;
  std::error_code failed;
  if (std::filesystem::exists(directory + "/FORMAT", failed) ||
      !std::filesystem::is_directory(prefix, failed))
    return {};
  const auto names = TRY(persistence::posix_disk{}.list(prefix));
  for (const auto& name : names)
    if (actors::is_snapshot_name(name) &&
        persistence::is_foreign_path(prefix + name))
      return error{errc::bad_setting,
                   prefix + name +
                     " was not created by Queen, which needs that name. Set "
                     "QUEEN_RAFT_DIR to a directory of Queen's own"};
  return {};
}

/// The settings that need parsing beyond their type.
struct daemon_config {
  gateway_settings gateway;
  cluster_config cluster;
  persistence::payload_key_ptr payload_key;
  std::optional<backup_schedule> backups;
  actors::archive_settings archive;
  std::optional<actors::fork_origin> fork;
};

result<daemon_config> configure_daemon(const config::settings& settings) {
  for (const auto& warning : settings.warnings)
    spdlog::warn("{}", warning);
  if (!settings.odd_directory.empty()) {
    if (!std::filesystem::exists(settings.directory))
      return error{errc::bad_setting, settings.odd_directory};
    spdlog::warn("{}", settings.odd_directory);
  }
  TRY(check_snapshot_names(settings.directory));
  for (const auto& line : changed_settings(settings))
    spdlog::info("setting {}", line);
  if (settings.clock == "manual")
    spdlog::warn("QUEEN_CLOCK=manual: the clock is frozen, and no lease, delay "
                 "or timer expires until a test advances it");
  if (settings.retention_hold)
    spdlog::warn("QUEEN_RETENTION_HOLD is set, so queues keep expired messages "
                 "and grow; remove it after the inspection");
  if (settings.timer_hold)
    spdlog::warn("QUEEN_TIMER_HOLD is set, so no timer fires while this node "
                 "leads; remove it once the workers have caught up");
  if (has_stopped_archiving(settings))
    spdlog::warn("this node has archived before, but QUEEN_ARCHIVE_DIR is not "
                 "set, so it archives nothing; if that is intended, delete "
                 "{}/ARCHIVE",
                 settings.directory);
  daemon_config out;
  out.gateway = TRY(gateway_settings_of(settings));
  out.cluster = TRY(cluster_config_of(settings));
  out.payload_key = TRY(payload_key_of(settings));
  out.archive = TRY(archive_settings_of(settings));
  out.backups = TRY(backup_schedule::from_settings(settings, out.cluster.self));
  if (out.backups) {
    const auto warning = TRY(check_backup_location(*out.backups, settings));
    if (!warning.empty())
      spdlog::warn("{}", warning);
  }
  return out;
}

/// Runs the actors on a worker pool with one thread per lane.
struct scheduler_config : caf::actor_system_config {
  explicit scheduler_config(size_t lanes) {
    load<worker_pool>();
    set("scheduler.max-threads", lanes);
  }
};

/// Owns everything that a broker process runs. Members are declared in start-up
/// order, so destruction shuts them down correctly from any point of `start`.
class daemon {
public:
  daemon(const config::settings& settings, daemon_config parsed);

  /// Continues a repair, if there is one. False: a signal has ended the wait.
  result<bool> resume_repair();
  /// Boots the node and opens its ports. Returns the HTTP port.
  result<uint16_t> start();
  /// Serves until SIGTERM or SIGINT.
  void run();

private:
  /// Stops the peer connections and then the actors. The I/O context must still
  /// exist then, because actors post replies to it.
  struct node_stopper {
    daemon& owner;
    ~node_stopper();
  };

  worker_pool& workers() {
    return static_cast<worker_pool&>(system_.scheduler());
  }
  bool is_clustered() const { return !config_.cluster.listen.empty(); }
  peer_options link_options();
  result<std::unique_ptr<persistence::store>>
  open_store(const std::string& directory);
  actors::node_parts node_parts();
  result<void> boot_node();
  result<void> connect_peers(bool is_new_node);
  bool founds_cluster_if_empty() const;
  void await_former_members();
  void start_keep_alives();
  void start_monitors();
  result<uint16_t> start_frontend();
  domain::time_us maintenance_time();
  void maintain();

  const config::settings& settings_;
  const daemon_config config_;
  const size_t cores_;
  const actors::lane_plan lanes_;
  system_environment env_;
  persistence::posix_disk disk_;
  actors::self_repair repair_;
  const std::shared_ptr<peer_traffic> traffic_ =
    std::make_shared<peer_traffic>();
  peer_network peers_; // outlives the link actors
  persistence::shared_resources store_resources_;
  scheduler_config system_config_;
  caf::actor_system system_;
  std::unique_ptr<actors::node> node_;
  const std::shared_ptr<maintenance_status> maintenance_;
  event_loop loop_;
  node_stopper stopper_{*this};
  std::shared_ptr<client_tls> tls_;
  std::optional<periodic_thread> peer_certificate_reader_;
  std::optional<periodic_thread> keep_alive_sender_;
  std::optional<storage_monitor> storage_monitor_;
  std::shared_ptr<backup_scheduler> backup_scheduler_;
  std::optional<clock_driver> clock_driver_;
  std::optional<node_metrics> metrics_;
  std::optional<frontend> frontend_;
  asio::steady_timer maintenance_timer_{loop_.io()};
};

int open_files_per_store(uint64_t raft_groups) {
  const auto limit = raise_open_file_limit();
  const auto shares = share_open_files(limit, raft_groups);
  if (limit < shares.limit_needed)
    spdlog::warn("the limit of {} open files is low for QUEEN_RAFT_GROUPS={}, "
                 "and the node stops if it runs out; raise the hard limit to "
                 "at least {} (ulimit -n, or LimitNOFILE)",
                 limit, raft_groups, shares.limit_needed);
  return shares.per_store;
}

// Of QUEEN_MEMORY_MB, a quarter is for RocksDB's block cache, three eighths are
// for memtables, and three eighths for the row caches and key filters.
daemon::daemon(const config::settings& settings, daemon_config parsed)
  : settings_(settings), config_(std::move(parsed)),
    cores_(settings.cores != 0 ? settings.cores : available_cores()),
    lanes_(lanes_for(cores_)), env_(settings.clock == "manual"),
    repair_(node_settings_of(settings, config_.cluster, env_), node_parts()),
    peers_(link_options()),
    store_resources_(persistence::make_shared_resources(
      settings.memory_mb << 18, 3 * (settings.memory_mb << 17),
      open_files_per_store(settings.raft_groups))),
    system_config_(lanes_.count()), system_(system_config_),
    maintenance_(std::make_shared<maintenance_status>(
      [this] { return maintenance_time(); })) {
  store_resources_.on_flush_delayed = [](const std::string& message) {
    spdlog::warn("{}", message);
  };
  store_resources_.on_compaction_failed =
    [status = maintenance_](const std::string& message) {
      spdlog::warn("{}", message);
      ++status->storage.failed_compactions;
    };
  workers().set_lane_tables(lanes_.tables());
  // Imitates a larger machine, whose threads would share the lanes under load.
  if (cores_ > available_cores())
    workers().share_always();
}

daemon::node_stopper::~node_stopper() {
  owner.peers_.stop();
  if (owner.node_)
    owner.node_->stop();
  owner.env_.end();
}

result<uint16_t> daemon::start() {
  std::error_code failed;
  const bool is_new_node =
    !std::filesystem::exists(settings_.directory + "/FORMAT", failed) &&
    !failed;
  TRY(boot_node());
  TRY(warn_of_misplaced_tenants(*node_));
  if (is_clustered())
    TRY(connect_peers(is_new_node));
  start_monitors();
  const auto port = TRY(start_frontend());
  maintain();
  return port;
}

void daemon::run() {
  loop_.run();
  metrics_->flush();
}

peer_options daemon::link_options() {
  auto options = peer_options_of(settings_, config_.cluster);
  options.alive = [this] { return node_->announce(); };
  options.traffic = traffic_;
  return options;
}

result<bool> daemon::resume_repair() {
  if (auto* watch = TRY(repair_.resume())) {
    spdlog::warn("waiting for another member to show that it holds the data of "
                 "this node");
    auto options = peer_options_of(settings_, config_.cluster);
    options.alive = [announced = repair_.announce()] { return announced; };
    if (!TRY(wait_for_source(*watch, std::move(options), env_)))
      return false;
    TRY(repair_.set_aside());
  }
  if (const auto folder = repair_.quarantine())
    spdlog::warn("repair in progress: corrupt data was moved to {}", *folder);
  return true;
}

result<std::unique_ptr<persistence::store>>
daemon::open_store(const std::string& directory) {
  // A copy in transit has no log that could redo a torn write.
  const bool has_log = directory.starts_with(settings_.directory + "/group-");
  auto rocks = TRY(persistence::open_rocks_store(
    directory, store_resources_,
    has_log ? persistence::store_recovery::from_log
            : persistence::store_recovery::none));
  TRY(persistence::catch_read_failure(
    [&] { return verify_payload_key(*rocks, config_.payload_key); }));
  const auto row_cache_bytes =
    3 * (settings_.memory_mb << 17) / settings_.raft_groups;
  auto store = actors::make_buffered_store(
    std::move(rocks),
    std::clamp<size_t>(row_cache_bytes / 12, write_buffer_bytes_min,
                       write_buffer_bytes_max),
    row_cache_bytes);
  store->payload_key = config_.payload_key;
  return store;
}

actors::node_parts daemon::node_parts() {
  actors::node_parts parts;
  parts.env = &env_;
  parts.disk = &disk_;
  parts.lanes = lanes_;
  parts.open_store = [this](const std::string& directory) {
    return open_store(directory);
  };
  parts.notice = [](const std::string& message) {
    spdlog::info("{}", message);
  };
  parts.warn = [](const std::string& message) { spdlog::warn("{}", message); };
  parts.fatal = stop_process;
  parts.store_failed = [this](const error& failure) {
    on_storage_failure(failure, repair_);
  };
  if (is_clustered())
    parts.link_to = [this](raft::node_id peer, const raft::member& addresses) {
      const bool is_member = !addresses.raft.empty();
      if (is_member && founds_cluster_if_empty())
        spdlog::warn(
          "node {} is a member, but this node's QUEEN_RAFT_PEERS lists only "
          "itself, so after losing its disk it would start a second, empty "
          "cluster; set QUEEN_RAFT_JOIN=true for its next start",
          peer);
      return peers_.link_to(system_, peer, addresses);
    };
  return parts;
}

result<void> daemon::boot_node() {
  auto settings = repair_.boot_settings();
  settings.archive = config_.archive;
  settings.fork = config_.fork;
  settings.shared = shared_settings_of(settings_, config_.gateway);
  auto booted = actors::node::boot(system_, std::move(settings), node_parts());
  if (!booted && booted.reason().code == errc::damaged)
    on_storage_failure(booted.reason(), repair_);
  node_ = TRY(std::move(booted));
  return {};
}

result<void> daemon::connect_peers(bool is_new_node) {
  const auto wait = [](std::chrono::milliseconds previous,
                       std::string_view reason) {
    spdlog::info("{}; waiting {} ms, until no leader lease relies on the "
                 "previous election timeout",
                 reason, previous.count());
    std::this_thread::sleep_for(previous);
  };
  TRY(adopt_election_timeout(disk_, settings_.directory,
                             std::chrono::milliseconds(settings_.election_ms),
                             is_new_node, wait));
  peer_network::listener listener;
  listener.arrived = [this](raft::node_id peer, actors::peer_message message) {
    node_->on_peer_message(peer, std::move(message));
  };
  listener.connected = [this](raft::node_id peer) {
    node_->on_peer_connected(peer);
  };
  listener.disconnected = [this](raft::node_id peer) {
    node_->on_peer_disconnected(peer);
  };
  listener.alive = [this](raft::node_id peer, const std::string& announcement) {
    node_->on_announcement(peer, announcement);
  };
  listener.failed = stop_process;
  listener.reachable = [this](raft::node_id peer, bool reachable) {
    node_->set_peer_reachable(peer, reachable);
  };
  if (auto started = peers_.start(std::move(listener)); !started)
    return started.reason();
  start_keep_alives();
  if (peers_.tls().context())
    peer_certificate_reader_.emplace("peers.tls", maintenance_interval, [this] {
      if (auto reloaded = peers_.tls().reload(); !reloaded)
        spdlog::warn("{}; keeping the previous certificate",
                     reloaded.reason().detail);
    });
  spdlog::info("node {} listens for peers on {}", config_.cluster.self,
               config_.cluster.listen);
  await_former_members();
  return {};
}

bool daemon::founds_cluster_if_empty() const {
  return config_.cluster.peers.size() == 1 && !config_.cluster.joins &&
         !settings_.raft_recover;
}

// A node without other members may have lost the disk that named them. They
// keep dialing it, and must get through before a client does.
void daemon::await_former_members() {
  if (!founds_cluster_if_empty())
    return;
  const peer_options dialer;
  const auto end = std::chrono::steady_clock::now() + 2 * dialer.retry_max;
  while (!node_->status(0).has_peers && std::chrono::steady_clock::now() < end)
    std::this_thread::sleep_for(dialer.retry_first);
}

// Raft and the links share their lanes with actors that may compute for longer
// than an election timeout on one large request.
void daemon::start_keep_alives() {
  const auto interval = std::chrono::milliseconds(settings_.election_ms) / 10;
  constexpr uint64_t intervals_max = 300; // 30 election timeouts
  auto send = [this, detector = long_work_detector{
                       std::chrono::nanoseconds{interval}.count(),
                       intervals_max}]() mutable {
    if (detector.observe(workers().sample_lanes()))
      for (const auto& [peer, message] : node_->keep_alives())
        peers_.post_urgent(peer, message);
  };
  keep_alive_sender_.emplace("peers.alive", interval, std::move(send));
}

void daemon::start_monitors() {
  storage_monitor::parts storage;
  for (uint32_t group = 0; group < node_->groups(); ++group) {
    storage.stores.push_back(&node_->store(group));
    if (settings_.store_verify && !node_->store_verified(group))
      storage.unverified.push_back(storage.stores.back());
  }
  storage.scrub_interval = std::chrono::seconds{settings_.scrub_interval_s};
  storage.caught_up = [this] { return node_->caught_up(); };
  if (auto folder = repair_.quarantine())
    storage.finish_repair = [this, folder = std::move(*folder)] {
      auto finished = repair_.finish();
      maintenance_->report_repair(folder);
      return finished;
    };
  storage_monitor_.emplace(std::move(storage));
  if (config_.backups)
    backup_scheduler_ = std::make_shared<backup_scheduler>(
      *config_.backups, settings_, *node_, disk_, maintenance_);

  node_metrics::parts metrics{system_, *node_, env_};
  metrics.hostname = asio::ip::host_name();
  metrics.disk_high_percent =
    static_cast<unsigned>(settings_.disk_high_percent);
  metrics.backlog_scan_interval =
    std::chrono::milliseconds{settings_.metrics_flush_ms};
  metrics.traffic = traffic_;
  metrics.history = open_history(settings_.directory + "/history");
  metrics.lanes = [this] { return workers().busy(); };
  metrics.maintenance = maintenance_;
  metrics_.emplace(std::move(metrics));
}

result<uint16_t> daemon::start_frontend() {
  if (!settings_.tls_cert.empty())
    tls_ = TRY(client_tls::open(settings_.tls_cert, settings_.tls_key));
  std::optional<auth_config> auth;
  if (settings_.requires_tokens()) {
    auto keys = TRY(key_source::open(loop_.io(), key_places_of(settings_)));
    auth = auth_config{std::move(keys), gate_settings_of(settings_)};
  }
  const node_services services{system_, *node_,    env_,
                               disk_,   settings_, *metrics_};
  frontend_.emplace(loop_, http_threads_for(cores_), workers(), services,
                    config_.gateway, tls_, std::move(auth));
  if (env_.manual())
    frontend_->set_clock_driver(clock_driver_.emplace(workers(), *node_, env_));
  const auto port = TRY(frontend_->start());
  metrics_->set_port(port);
  return port;
}

domain::time_us daemon::maintenance_time() {
  const auto ahead_us = node_->status(0).clock_ahead.load();
  return env_.manual() && ahead_us != 0 ? env_.broker_us() + ahead_us
                                        : env_.wall_us();
}

void daemon::maintain() {
  if (backup_scheduler_ && node_->caught_up())
    backup_scheduler_->poll(*node_);
  node_->start_due_base();
  certificate_expiries expiries;
  if (tls_)
    expiries["QUEEN_TLS_CERT"] = chain_expiry(tls_->context().get());
  if (const auto context = peers_.tls().context()) {
    expiries["QUEEN_RAFT_TLS_CERT"] = chain_expiry(context->native_handle());
    expiries["QUEEN_RAFT_TLS_CA"] = authority_expiry(context->native_handle());
  }
  maintenance_->set_certificates(std::move(expiries));
  maintenance_timer_.expires_after(maintenance_interval);
  maintenance_timer_.async_wait(
    [this](const boost::system::error_code& failed) {
      if (!failed)
        maintain();
    });
}

result<void> serve(const config::settings& settings, const std::string& manager,
                   const std::optional<actors::fork_origin>& fork) {
  if (!fork)
    TRY(check_not_fork(settings));
  auto parsed = TRY(configure_daemon(settings));
  parsed.fork = fork;
  daemon broker{settings, std::move(parsed)};
  if (!TRY(broker.resume_repair()))
    return {};
  const auto port = TRY(broker.start());
  spdlog::info("queend {} listens on {}:{}, data in {}", version,
               settings.bind_address, port, settings.directory);
  if (settings.port == 0) {
    // For scripts, at any log level.
    std::printf("PORT=%u\n", unsigned{port});
    std::fflush(stdout);
  }
  if (auto notified = notify_service_manager(manager, "READY=1"); !notified)
    spdlog::warn("{}", notified.reason().detail);
  broker.run();
  return {};
}

} // namespace

int log_failure(const error& failure) {
  spdlog::error("{}: {}", to_string(failure.code), failure.detail);
  return 1;
}

int run_broker(const config::settings& settings, const std::string& manager,
               const std::optional<actors::fork_origin>& fork) {
  set_up_logging(settings);
  if (auto served = serve(settings, manager, fork); !served)
    return log_failure(served.reason());
  spdlog::info("stopped");
  return 0;
}

} // namespace queen::net
