#include "net/daemon/wiring.hpp"

#include "config/loopback.hpp"

#include <charconv>

#include <fmt/format.h>

namespace queen::net {

namespace {

error bad(std::string why) {
  return {errc::bad_setting, std::move(why)};
}

// Takes the next piece off `text`, up to `end` or all of it.
std::string_view piece(std::string_view& text, char end) {
  auto one = text.substr(0, text.find(end));
  text.remove_prefix(std::min(text.size(), one.size() + 1));
  return one;
}

template <class Number>
bool read_number(std::string_view text, Number& into) {
  auto end = text.data() + text.size();
  auto read = std::from_chars(text.data(), end, into);
  return read.ec == std::errc{} && read.ptr == end && into != 0;
}

bool is_address(std::string_view text) {
  auto colon = text.rfind(':');
  uint16_t port = 0;
  return colon != std::string_view::npos && colon > 0 && !text.contains('/') &&
         read_number(text.substr(colon + 1), port);
}

bool is_local_endpoint(std::string_view address) {
  return config::is_loopback_host(address.substr(0, address.rfind(':')));
}

// `<id>=<host>:<raft port>/<host>:<http port>,...`
result<raft::members> peers_of(std::string_view text) {
  raft::members out;
  while (!text.empty()) {
    auto one = piece(text, ',');
    auto rest = one;
    raft::node_id id = 0;
    raft::member member;
    bool numbered = read_number(piece(rest, '='), id) && id <= 65535;
    member.raft = piece(rest, '/');
    member.http = rest;
    if (!numbered || !is_address(member.raft) || !is_address(member.http))
      return bad(fmt::format("QUEEN_RAFT_PEERS: '{}' must be <id>=<host>:<raft "
                             "port>/<host>:<http port>, with an id from 1 to "
                             "65535",
                             one));
    if (!out.emplace(id, std::move(member)).second)
      return bad(
        fmt::format("QUEEN_RAFT_PEERS: '{}' repeats node id {}", one, id));
  }
  return out;
}

// Whoever reaches a raft port and need not prove anything is a node.
result<void> guarded(const config::settings& from,
                     const cluster_config& cluster) {
  bool cert = !from.raft_tls_cert.empty(), key = !from.raft_tls_key.empty(),
       ca = !from.raft_tls_ca.empty();
  if (cert != key || key != ca)
    return bad("QUEEN_RAFT_TLS_CERT, QUEEN_RAFT_TLS_KEY and QUEEN_RAFT_TLS_CA "
               "belong together: set all three or none");
  if (cert || !from.raft_token.empty())
    return {};
  auto open =
    is_local_endpoint(cluster.listen) ? std::string{} : cluster.listen;
  for (auto& [id, member] : cluster.peers)
    if (!is_local_endpoint(member.raft))
      open = member.raft;
  if (open.empty())
    return {};
  return bad(fmt::format(
    "the raft address {} is reachable from other machines, and anyone who "
    "connects to it could modify all data: set QUEEN_RAFT_TOKEN to the same "
    "long random string on every node, or set QUEEN_RAFT_TLS_CERT, "
    "QUEEN_RAFT_TLS_KEY and QUEEN_RAFT_TLS_CA",
    open));
}

} // namespace

result<cluster_config> cluster_config_of(const config::settings& from) {
  cluster_config out;
  if (from.raft_peers.empty()) {
    if (from.raft_join)
      return bad("QUEEN_RAFT_JOIN=true: QUEEN_RAFT_PEERS must list at least "
                 "this node's addresses");
    if (from.raft_node_id != 0)
      out.peers = {{out.self = from.raft_node_id, {}}};
    return out;
  }
  auto peers = peers_of(from.raft_peers);
  if (!peers)
    return peers.reason();
  auto self = peers->find(from.raft_node_id);
  if (self == peers->end())
    return bad(fmt::format("QUEEN_RAFT_NODE_ID={}: must be one of the ids in "
                           "QUEEN_RAFT_PEERS, {}",
                           from.raft_node_id, from.raft_peers));
  out.self = self->first;
  out.joins = from.raft_join;
  out.listen = from.raft_listen.empty() ? self->second.raft : from.raft_listen;
  if (!is_address(out.listen))
    return bad(fmt::format("QUEEN_RAFT_LISTEN={}: must be <address>:<port>",
                           from.raft_listen));
  out.peers = std::move(*peers);
  if (auto fine = guarded(from, out); !fine)
    return fine.reason();
  return out;
}

} // namespace queen::net
