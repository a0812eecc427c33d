#include "net/daemon/wiring.hpp"

#include "actors/replication/applier/applier_state.hpp"
#include "config/secrets.hpp"
#include "net/auth/role_values.hpp"
#include "net/daemon/open_files.hpp"
#include "net/daemon/platform.hpp"

#include <charconv>
#include <set>

#include <fmt/format.h>
#include <spdlog/spdlog.h>

namespace queen::net {

namespace {

// `<uuid>=<group>,...`
result<std::map<domain::uuid, uint32_t>> pinned_tenants(std::string_view text,
                                                        uint64_t groups) {
  std::map<domain::uuid, uint32_t> out;
  while (!text.empty()) {
    auto one = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), one.size() + 1));
    auto equals = one.find('=');
    auto tenant = domain::parse_uuid(one.substr(0, equals));
    uint32_t group = 0;
    bool good = tenant && equals != std::string_view::npos;
    if (good) {
      auto end = one.data() + one.size();
      auto read = std::from_chars(one.data() + equals + 1, end, group);
      good = read.ec == std::errc{} && read.ptr == end && group < groups;
    }
    if (!good || !out.emplace(*tenant, group).second)
      return error{
        errc::bad_setting,
        fmt::format("QUEEN_TENANT_GROUPS: '{}' must be <uuid>=<group> with a "
                    "group from 0 to {}, and each tenant may appear once",
                    one, groups - 1)};
  }
  return out;
}

} // namespace

actors::node_settings node_settings_of(const config::settings& from,
                                       const cluster_config& cluster,
                                       actors::environment& env) {
  actors::node_settings out;
  out.directory = from.directory;
  out.groups = static_cast<uint32_t>(from.raft_groups);
  out.verify_stores = from.store_verify;
  out.disk_high_percent = static_cast<unsigned>(from.disk_high_percent);
  out.log.incarnation_seed = env.random() | 1;
  out.tail_bytes = from.memory_mb << 19;
  out.loaded_actors_max = (from.memory_mb << 19) / actors::loaded_actor_bytes;
  out.limits.max_entry_bytes = from.entry_max_bytes;
  out.limits.kv_max_value_bytes =
    static_cast<uint32_t>(from.kv_max_value_bytes);
  out.limits.timers_max_horizon_us =
    static_cast<int64_t>(from.timers_max_horizon_s) * 1000000;
  out.limits.timers_max_payload_bytes =
    static_cast<uint32_t>(from.timers_max_payload_bytes);
  out.limits.idle_unload_us =
    static_cast<int64_t>(from.idle_unload_s) * 1000000;
  out.limits.tally_partitions_min = from.counters_min_partitions;
  out.limits.retention_interval_us =
    static_cast<int64_t>(from.retention_interval_ms) * 1000;
  out.limits.holds_retention = from.retention_hold;
  out.limits.holds_timers = from.timer_hold;
  out.limits.trace_retention_us =
    static_cast<int64_t>(from.trace_retention_s) * 1000000;
  out.limits.idempotency_window_us =
    static_cast<int64_t>(from.idempotency_window_s) * 1000000;
  if (!from.retry_delay_ms.empty())
    out.limits.retry_delay_ms =
      static_cast<uint32_t>(std::stoul(from.retry_delay_ms));
  out.reset_clock = from.raft_clock_reset;
  out.limits.clock_skew_us =
    static_cast<int64_t>(from.max_clock_skew_ms) * 1000;
  out.self = cluster.self;
  // A member that was added later keeps QUEEN_RAFT_JOIN in its settings.
  out.members =
    cluster.joins && !from.raft_recover ? raft::members{} : cluster.peers;
  out.addresses = cluster.peers;
  out.recover_members = from.raft_recover;
  out.auto_repair = from.auto_repair;
  out.election_us = static_cast<int64_t>(from.election_ms) * 1000;
  out.events_kept_us = static_cast<int64_t>(from.events_retention_s) * 1000000;
  return out;
}

peer_options peer_options_of(const config::settings& from,
                             const cluster_config& cluster) {
  peer_options out;
  out.self = cluster.self;
  out.listen = cluster.listen;
  out.address = cluster.peers.at(cluster.self).raft;
  for (const auto& [id, member] : cluster.peers)
    out.listed.insert(id);
  out.token = from.raft_token;
  out.accepted_tokens = config::secret_list(from.raft_token_accepted);
  if (!from.raft_tls_cert.empty())
    out.tls =
      peer_tls_files{from.raft_tls_cert, from.raft_tls_key, from.raft_tls_ca};
  // A forwarded request crosses the links twice within its timeout.
  const auto slow_ms = from.stmt_timeout_ms / 2;
  out.slow_message_time = std::chrono::milliseconds(slow_ms);
  out.on_slow_message = [slow_ms](raft::node_id peer, size_t bytes) {
    spdlog::warn(
      "a message from node {} is still incomplete after {} ms and {} bytes, so "
      "the requests behind it may time out; use faster links, or set "
      "QUEEN_MAX_BODY_BYTES to half as many bytes on every node",
      peer, slow_ms, bytes);
  };
  // What clients may have in flight, and room for the answers to others.
  out.waiting.reliable_bytes =
    std::max(out.waiting.reliable_bytes, size_t{4} * (from.admit_max_mb << 20));
  return out;
}

result<gateway_settings> gateway_settings_of(const config::settings& from) {
  gateway_settings out;
  out.bounds.kv_value_bytes_max = from.kv_max_value_bytes;
  out.bounds.timer_horizon_s = static_cast<uint32_t>(from.timers_max_horizon_s);
  out.bounds.timer_payload_bytes_max = from.timers_max_payload_bytes;
  out.bounds.headers_max = from.max_headers;
  out.bounds.header_bytes_max = from.max_header_bytes;
  out.bounds.tenancy_header = from.tenancy_header;
  out.bounds.encrypts = !from.encryption_key.empty();
  if (out.bounds.encrypts) {
    auto key = persistence::payload_key::parse(from.encryption_key);
    if (!key)
      return key.reason();
    // This ciphertext is never stored, and all other nonces are random.
    auto& secret = out.bounds.identity_secret;
    const auto derived = (*key)->encrypt(std::string(secret.size(), '\0'), {});
    derived.copy(secret.data(), secret.size(), derived.size() - secret.size());
  }
  if (from.subscription_mode == "all")
    out.bounds.default_mode = domain::subscription_mode::all;
  out.disk_high_percent = static_cast<uint32_t>(from.disk_high_percent);
  out.bounds.body_bytes_max = from.max_body_bytes;
  out.admission.timeout_us = static_cast<int64_t>(from.stmt_timeout_ms) * 1000;
  out.admission.bytes_max = from.admit_max_mb << 20;
  out.admission.fair = from.admit_fair;
  out.admission.delay_max_us = static_cast<int64_t>(from.admit_delay_ms) * 1000;
  out.ready_lag = std::chrono::milliseconds{from.ready_lag_ms};
  auto pinned = pinned_tenants(from.tenant_groups, from.raft_groups);
  if (!pinned)
    return pinned.reason();
  out.pinned_tenants = std::move(*pinned);
  return out;
}

actors::shared_settings shared_settings_of(const config::settings& from,
                                           const gateway_settings& parsed) {
  const std::set<std::string> policies{"DEFAULT_RETRY_DELAY_MS",
                                       "DEFAULT_SUBSCRIPTION_MODE",
                                       "JWT_SCOPE_CLAIM",
                                       "QUEEN_EVENTS_RETENTION_S",
                                       "QUEEN_IDEMPOTENCY_WINDOW_S",
                                       "QUEEN_KV_MAX_VALUE_BYTES",
                                       "QUEEN_MAX_BODY_BYTES",
                                       "QUEEN_MAX_HEADERS",
                                       "QUEEN_MAX_HEADER_BYTES",
                                       "QUEEN_RAFT_ELECTION_MS",
                                       "QUEEN_RAFT_ENTRY_MAX_BYTES",
                                       "QUEEN_RAFT_MAX_CLOCK_SKEW_MS",
                                       "QUEEN_RAFT_TRACE_RETENTION_S",
                                       "QUEEN_RETENTION_HOLD",
                                       "QUEEN_TIMER_HOLD",
                                       "QUEEN_TIMERS_MAX_HORIZON_S",
                                       "QUEEN_TIMERS_MAX_PAYLOAD_BYTES"};
  actors::shared_settings out;
  out.placement = {static_cast<uint32_t>(from.raft_groups),
                   parsed.pinned_tenants};
  out.tenancy_header = from.tenancy_header;
  if (from.requires_tokens())
    out.tenant_claim = from.jwt_tenant_claim;
  out.policies = changed_settings(from);
  std::erase_if(out.policies, [&](const std::string& line) {
    return !policies.contains(line.substr(0, line.find('=')));
  });
  if (from.requires_tokens())
    out.policies.emplace_back("JWT_ENABLED=true");
  return out;
}

result<persistence::payload_key_ptr>
payload_key_of(const config::settings& from) {
  if (from.encryption_key.empty())
    return persistence::payload_key_ptr{};
  return persistence::payload_key::parse(
    from.encryption_key, config::secret_list(from.encryption_key_accepted));
}

result<void> verify_payload_key(const persistence::store& store,
                                const persistence::payload_key_ptr& key) {
  auto row = store.get(domain::key::meta(actors::payload_key_row));
  return row ? persistence::check_key(key, *row) : result<void>{};
}

auth_settings gate_settings_of(const config::settings& from) {
  auth_settings out;
  auto& rules = out.rules;
  // Without a secret the default could verify nothing, so the keys decide.
  rules.algorithm = from.jwt_algorithm == "HS256" && from.jwt_secret.empty()
                      ? "auto"
                      : from.jwt_algorithm;
  rules.issuer = from.jwt_issuer;
  rules.audience = from.jwt_audience == "any" ? "" : from.jwt_audience;
  rules.skew_s = static_cast<int64_t>(from.jwt_skew_s);
  rules.role_claim = from.jwt_role_claim;
  rules.roles_claim = from.jwt_roles_claim;
  rules.tenant_claim = from.jwt_tenant_claim;
  rules.admin = role_values(from.jwt_admin);
  rules.read_write = role_values(from.jwt_read_write);
  rules.read_only = role_values(from.jwt_read_only);
  rules.write_only = role_values(from.jwt_write_only);
  rules.scope_claim = from.jwt_scope_claim;
  out.multi_tenant = from.tenancy_header || !rules.tenant_claim.empty();
  return out;
}

key_locations key_places_of(const config::settings& from) {
  key_locations out;
  out.secret = from.jwt_secret;
  out.accepted_secrets = config::secret_list(from.jwt_secret_accepted);
  out.public_key = from.jwt_public_key;
  // Variables often have the text in one line.
  for (size_t at; (at = out.public_key.find("\\n")) != std::string::npos;)
    out.public_key.replace(at, 2, "\n");
  out.file = from.jwt_jwks_file;
  out.url = from.jwt_jwks_url;
  out.refresh_interval = std::chrono::seconds{from.jwt_jwks_refresh_s};
  out.fetch_timeout = std::chrono::milliseconds{from.jwt_jwks_timeout_ms};
  return out;
}

server_options server_options_of(const config::settings& from,
                                 uint64_t open_files) {
  server_options out;
  out.address = from.bind_address;
  out.port = static_cast<uint16_t>(from.port);
  out.body_bytes_max = from.max_body_bytes;
  out.connections_max = std::clamp<uint64_t>(
    share_open_files(open_files, from.raft_groups).connections, 16,
    out.connections_max);
  return out;
}

} // namespace queen::net
