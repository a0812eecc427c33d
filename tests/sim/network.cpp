#include "tests/sim/network.hpp"

#include "actors/replication/peer/peer_message_codec.hpp"
#include "config/ensure.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// How long a connection over a cut wire stays open, and how soon its ends try
// again.
constexpr int64_t silence_least_us = 100'000, silence_most_us = 3'000'000;
constexpr int64_t retry_most_us = 300'000;
constexpr int64_t dead_most_us = 2'000'000;
constexpr int64_t forgotten_us = 500'000;

// The encoding does not carry every field of a message.
actors::peer_message as_received(const actors::peer_message& sent) {
  auto received = actors::decode_peer_message(
    std::make_shared<const std::string>(actors::encode(sent)));
  ENSURE(received);
  return *std::move(received);
}

// Of what is long when there is much of it.
size_t bytes_of(const actors::peer_message& what) {
  size_t out = 0;
  if (auto chunk = std::get_if<actors::snapshot_chunk>(&what.body))
    out = chunk->bytes.view.size();
  else if (auto raft = std::get_if<actors::raft_message>(&what.body))
    if (auto append = std::get_if<raft::append_request>(&raft->body.body))
      for (auto& e : append->entries)
        out += e.payload ? e.payload->size() : 0;
  return out;
}

} // namespace

int64_t network::delay(const actors::peer_message& what) {
  return static_cast<int64_t>(bytes_of(what) / weather_.bytes_per_us) +
         weather_.delay_least_us +
         below(weather_.delay_most_us - weather_.delay_least_us + 1);
}

void network::joined(raft::node_id who) {
  up_[who] = true;
  for (auto& [other, up] : up_)
    if (up && other != who)
      connect(who, other);
}

void network::left(raft::node_id who) {
  up_[who] = false;
  for (auto& [other, up] : up_) {
    if (other == who)
      continue;
    hang_up(who, other);
    wires_[{who, other}].known = false;
    // What has lost its power says no goodbye.
    ends_.at(ends_.now() + below(dead_most_us),
             [=, this, other = other, epoch = between(who, other).epoch] {
               if (between(who, other).epoch == epoch)
                 lost(other, who);
             });
  }
}

void network::hang_up(raft::node_id a, raft::node_id b) {
  auto& c = between(a, b);
  c.open = false;
  ++c.epoch;
  wires_[{a, b}].stuck.clear();
  wires_[{b, a}].stuck.clear();
}

void network::connect(raft::node_id a, raft::node_id b) {
  auto epoch = ++between(a, b).epoch;
  ends_.at(ends_.now() + 1 + below(retry_most_us), [=, this] {
    auto& c = between(a, b);
    if (c.epoch != epoch || !up_[a] || !up_[b])
      return;
    if (!clear(a, b))
      return; // whoever mends it connects again
    lost(a, b);
    lost(b, a);
    c.open = wires_[{a, b}].known = wires_[{b, a}].known = true;
    wires_[{a, b}].busy_until = wires_[{b, a}].busy_until = 0;
    ends_.reachable(a, b, !wires_[{a, b}].blocked);
    ends_.reachable(b, a, !wires_[{b, a}].blocked);
    ends_.connected(a, b);
    ends_.connected(b, a);
  });
}

// An end hears so before it hears of the next connection.
void network::lost(raft::node_id at, raft::node_id with) {
  if (std::exchange(wires_[{at, with}].known, false))
    ends_.disconnected(at, with);
}

void network::deliver(int64_t at, raft::node_id from, raft::node_id to,
                      std::shared_ptr<actors::peer_message> what) {
  auto epoch = between(from, to).epoch;
  // One of raft's may come out of a connection that is long gone.
  bool bound = !std::holds_alternative<actors::raft_message>(what->body);
  ends_.at(at, [=, this, posted = ends_.now(), generation = generation_] {
    if (generation != generation_)
      return;
    if (auto r = replaced_.find(from); r != replaced_.end() &&
                                       posted <= r->second &&
                                       ends_.now() > r->second + forgotten_us)
      return;
    if (between(from, to).epoch == epoch)
      return ends_.arrived(from, to, *what);
    if (bound)
      return;
    // Consensus must bear that. The clock relies on what TCP guarantees: a
    // process gets no message that was sent before it started.
    auto stray = *what;
    std::get<actors::raft_message>(stray.body).clock = 0;
    ends_.arrived(from, to, std::move(stray));
  });
}

void network::carry(raft::node_id from, raft::node_id to,
                    std::shared_ptr<actors::peer_message> what) {
  auto& w = wires_[{from, to}];
  w.busy_until = std::max(w.busy_until, ends_.now() + delay(*what));
  if (w.busy_until < w.limited_until) {
    const auto bytes = static_cast<int64_t>(actors::encode(*what).size());
    w.busy_until = std::min(
      w.limited_until, w.busy_until + bytes * 1'000'000 / w.bytes_per_second);
  }
  deliver(w.busy_until, from, to, std::move(what));
}

void network::post(raft::node_id from, raft::node_id to,
                   actors::peer_message what) {
  if (!between(from, to).open || wires_[{from, to}].blocked)
    return;
  auto& w = wires_[{from, to}];
  auto shared = std::make_shared<actors::peer_message>(as_received(what));
  if (!std::holds_alternative<actors::raft_message>(shared->body)) {
    if (w.cut)
      w.stuck.push_back(std::move(shared));
    else
      carry(from, to, std::move(shared));
    return;
  }
  if (w.cut || below(1000) < weather_.lost)
    return;
  if ((keeps_order_ || ends_.now() < w.limited_until) &&
      !actors::is_urgent(*shared))
    return carry(from, to, std::move(shared));
  for (int copies = below(1000) < weather_.doubled ? 2 : 1; copies > 0;
       --copies) {
    auto stray =
      weather_.stray_us && below(10) == 0 ? below(weather_.stray_us) : 0;
    deliver(ends_.now() + delay(*shared) + stray, from, to, shared);
  }
}

void network::beat(raft::node_id from,
                   std::function<void(raft::node_id)> arrive) {
  for (auto& [to, up] : up_) {
    if (to == from || !between(from, to).open || wires_[{from, to}].cut)
      continue;
    ends_.at(ends_.now() + delay({}),
             [=, this, to = to, epoch = between(from, to).epoch] {
               if (between(from, to).epoch == epoch)
                 arrive(to);
             });
  }
}

void network::cut(raft::node_id from, raft::node_id to) {
  if (std::exchange(wires_[{from, to}].cut, true))
    return;
  auto noticed = silence_least_us + below(silence_most_us - silence_least_us);
  ends_.at(ends_.now() + noticed, [=, this, epoch = between(from, to).epoch] {
    if (between(from, to).epoch != epoch || !wires_[{from, to}].cut)
      return;
    hang_up(from, to);
    lost(from, to);
    lost(to, from);
  });
}

void network::mend(raft::node_id from, raft::node_id to) {
  auto& w = wires_[{from, to}];
  if (!std::exchange(w.cut, false))
    return;
  if (between(from, to).open)
    for (auto stuck = std::exchange(w.stuck, {}); auto& what : stuck)
      carry(from, to, std::move(what));
  else if (clear(from, to) && up_[from] && up_[to])
    connect(from, to);
}

void network::block_dialing(raft::node_id from, raft::node_id to,
                            bool blocked) {
  if (std::exchange(wires_[{from, to}].blocked, blocked) != blocked)
    reset(from, to);
}

void network::limit_bandwidth(raft::node_id from, raft::node_id to,
                              int64_t bytes_per_second, int64_t until_us) {
  auto& limited = wires_[{from, to}];
  limited.bytes_per_second = bytes_per_second;
  limited.limited_until = until_us;
}

void network::reset(raft::node_id a, raft::node_id b) {
  hang_up(a, b);
  lost(a, b);
  lost(b, a);
  if (clear(a, b) && up_[a] && up_[b])
    connect(a, b);
}

void network::heal_all() {
  for (const auto& each : wires_)
    block_dialing(each.first.first, each.first.second, false);
  std::vector<pair> cuts;
  for (auto& [ends, w] : wires_)
    if (w.cut)
      cuts.push_back(ends);
  for (auto& [from, to] : cuts)
    mend(from, to);
}

} // namespace queen::sim
