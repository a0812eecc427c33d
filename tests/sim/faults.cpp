#include "tests/sim/faults.hpp"

#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"

namespace queen::sim {

namespace {

raft::node_id victim(const fault& f, uint32_t nodes) {
  return 1 + f.detail % nodes;
}

// Which pairs can still talk. Nodes stand in a circle, from the victim on.
bool connected(const fault& f, uint32_t nodes, raft::node_id a,
               raft::node_id b) {
  auto place = [&](raft::node_id n) {
    return static_cast<uint32_t>((n + nodes - victim(f, nodes)) % nodes);
  };
  auto x = place(a), y = place(b);
  switch (f.detail / nodes % 5) {
  case 0: // one alone
    return x != 0 && y != 0;
  case 1: // halves
    return (x < nodes / 2) == (y < nodes / 2);
  case 2: // a ring: each has its neighbours only
    return (x + 1) % nodes == y || (y + 1) % nodes == x;
  case 3: // a bridge: one sees both halves
    return x == 0 || y == 0 || (x <= nodes / 2) == (y <= nodes / 2);
  default: // one is heard and hears nothing
    return y != 0;
  }
}

void cut(world& in, raft::node_id a, raft::node_id b, int64_t until) {
  in.wires().cut(a, b);
  in.at(until, [&in, a, b] { in.wires().mend(a, b); });
}

void cut(world& in, const fault& f) {
  for (raft::node_id a = 1; a <= in.nodes(); ++a)
    for (raft::node_id b = 1; b <= in.nodes(); ++b)
      if (a != b && !connected(f, in.nodes(), a, b))
        cut(in, a, b, in.now_us() + f.lasts);
}

// Its successor is elected at once, so for an election timeout there are two
// that have every reason to think they lead: the one time when that is common.
void depose(world& in, const fault& f) {
  for (raft::node_id who = 1; who <= in.nodes(); ++who) {
    auto node = in.at_node(who).node();
    if (!node || !node->leads_others())
      continue;
    node->transfer_leaderships();
    auto soon = in.now_us() + static_cast<int64_t>(f.detail % 3000);
    return in.at(soon, [&in, who, until = soon + f.lasts] {
      for (raft::node_id other = 1; other <= in.nodes(); ++other)
        if (other != who) {
          cut(in, who, other, until);
          cut(in, other, who, until);
        }
    });
  }
}

// Cuts off all followers but those that the leader of group 0 needs for a
// majority, so that one of these has entries that the rest lacks. Calls `then`
// with the leader and that follower, once clients have had time to write.
void with_bare_majority(
  world& in, const fault& f,
  std::function<void(raft::node_id, raft::node_id)> then) {
  auto leading = in.leader_of(0);
  if (!leading || in.nodes() < 3)
    return;
  const auto leader = leading->id();
  auto after_leader = [&](uint64_t n) {
    return 1 + (leader - 1 + n) % in.nodes();
  };
  const auto ends = in.now_us() + second / 4;
  for (auto n = in.nodes() / 2 + 1; n < in.nodes(); ++n)
    cut(in, leader, after_leader(n), ends);
  const auto follower = after_leader(1 + f.detail % (in.nodes() / 2));
  in.at(ends - 1, [=] { then(leader, follower); });
}

void corrupt_tail(world& in, const fault& f) {
  with_bare_majority(in, f, [&in, f](auto leader, auto follower) {
    in.crash(leader, f.lasts);
    in.corrupt_tail(follower, f.detail >> 8, f.lasts / 8);
  });
}

// The leader's last messages wait for the follower for the whole pause.
void freeze(world& in, const fault& f) {
  with_bare_majority(in, f, [&in, f](auto leader, auto follower) {
    in.at_node(follower).pause(in.now_us() + f.lasts / 2);
    in.at(in.now_us() + std::min(second / 4, f.lasts / 2),
          [&in, f, leader] { in.crash(leader, f.lasts); });
    for (raft::node_id other = 1; other <= in.nodes(); ++other)
      if (other != leader && other != follower)
        cut(in, leader, other, in.now_us() + f.lasts / 2);
  });
}

void narrow_links(world& in, const fault& f) {
  const auto node = victim(f, in.nodes());
  const auto bytes_per_second = int64_t{1000} << (f.detail >> 8) % 10;
  const auto until = in.now_us() + f.lasts;
  for (raft::node_id other = 1; other <= in.nodes(); ++other)
    if (other != node) {
      in.wires().limit_bandwidth(node, other, bytes_per_second, until);
      in.wires().limit_bandwidth(other, node, bytes_per_second, until);
    }
}

void block_dialing(world& in, raft::node_id node, bool blocked) {
  for (raft::node_id other = 1; other <= in.nodes(); ++other)
    if (other != node)
      in.wires().block_dialing(node, other, blocked);
}

int64_t clock_error(uint64_t detail) {
  return static_cast<int64_t>(detail % (1200 * second)) - 600 * second;
}

void blackout(world& in, const fault& f) {
  for (raft::node_id who = 1; who <= in.nodes(); ++who)
    in.crash(who,
             f.lasts * static_cast<int64_t>(1 + (f.detail >> 2 * who) % 4) / 4);
  in.set_wall_clocks_right();
  if (f.detail >> 16 & 1)
    in.jump_wall_clock(victim(f, in.nodes()), clock_error(f.detail >> 17));
}

} // namespace

const std::vector<std::string>& fault_names() {
  static const std::vector<std::string> names{
    "kill",   "torn",    "pause",  "cut",    "loss", "reset",  "slow",
    "jump",   "drift",   "full",   "damage", "fail", "depose", "crowd",
    "stop",   "wipe",    "files",  "moved",  "high", "tail",   "blackout",
    "freeze", "misread", "narrow", "oneway", "small"};
  return names;
}

std::set<fault_kind> all_faults() {
  std::set<fault_kind> out;
  for (size_t n = 0; n < fault_names().size(); ++n)
    out.insert(static_cast<fault_kind>(n));
  return out;
}

std::vector<fault> draw_faults(uint64_t seed, const std::set<fault_kind>& kinds,
                               int64_t until_us, uint32_t how_many) {
  std::mt19937_64 chance{seed};
  std::vector<fault_kind> choice(kinds.begin(), kinds.end());
  std::vector<fault> out;
  for (uint32_t n = 0; n < how_many && !choice.empty(); ++n) {
    fault f;
    f.number = n + 1;
    f.what = choice[chance() % choice.size()];
    f.at = static_cast<int64_t>(chance() % static_cast<uint64_t>(until_us));
    // Mostly short, sometimes longer than an election takes.
    auto longest = chance() % 3 == 0 ? 4 * second : second / 2;
    f.lasts =
      1000 + static_cast<int64_t>(chance() % static_cast<uint64_t>(longest));
    // The others must have time for an election without the leader.
    if (f.what == fault_kind::tail || f.what == fault_kind::freeze)
      f.lasts += 5 * second;
    f.detail = chance() >> 8;
    out.push_back(f);
  }
  return out;
}

void begin(world& in, const fault& f) {
  auto who = victim(f, in.nodes());
  auto& m = in.at_node(who);
  auto more = f.detail / in.nodes();
  auto ends = in.now_us() + f.lasts;
  switch (f.what) {
  case fault_kind::kill:
    return in.crash(who, f.lasts);
  case fault_kind::torn:
    return m.kill_after(more % 12);
  case fault_kind::pause:
    return m.pause(ends);
  case fault_kind::cut:
    return cut(in, f);
  case fault_kind::loss: {
    network::weather storm;
    storm.lost = static_cast<uint32_t>(more % 300);
    storm.doubled = static_cast<uint32_t>(more / 300 % 100);
    storm.delay_most_us = 1000 + static_cast<int64_t>(more % 20'000);
    storm.stray_us = static_cast<int64_t>(more % (2 * second));
    in.wires().set(storm);
    return in.at(ends, [&in] { in.wires().set({}); });
  }
  case fault_kind::reset:
    for (raft::node_id other = 1; other <= in.nodes(); ++other)
      if (other != who)
        in.wires().reset(who, other);
    return;
  case fault_kind::slow:
    m.scheduler().sync_takes(
      second / 100, static_cast<int64_t>(second / 100 + more % second));
    return in.at(ends, [&m] { m.scheduler().sync_takes(50, 400); });
  case fault_kind::jump:
    return in.jump_wall_clock(who, clock_error(more));
  case fault_kind::drift:
    return m.drift(static_cast<int64_t>(more % 1000) - 500);
  case fault_kind::full:
    m.fill_disk(true);
    return in.at(ends, [&m] { m.fill_disk(false); });
  case fault_kind::damage:
    m.damage_log(more);
    return in.crash(who, f.lasts);
  case fault_kind::fail:
    return m.fail_actor(more);
  case fault_kind::depose:
    return depose(in, f);
  case fault_kind::crowd:
    m.scheduler().crowd(static_cast<uint32_t>(2 + more % 50),
                        static_cast<int64_t>(10 + more / 50 % 3000));
    return in.at(ends, [&m] { m.scheduler().crowd(0, 0); });
  case fault_kind::stop:
    return in.stop(who, f.lasts);
  case fault_kind::wipe:
    return in.wipe(who, f.lasts);
  case fault_kind::moved:
    return in.move_all(f.lasts);
  case fault_kind::high:
    m.set_disk_high(true);
    return in.at(ends, [&m] { m.set_disk_high(false); });
  case fault_kind::tail:
    return corrupt_tail(in, f);
  case fault_kind::blackout:
    return blackout(in, f);
  case fault_kind::freeze:
    return freeze(in, f);
  case fault_kind::misread:
    return m.fail_read(more);
  case fault_kind::narrow:
    return narrow_links(in, f);
  case fault_kind::oneway:
    block_dialing(in, who, true);
    return in.at(ends, [&in, who] { block_dialing(in, who, false); });
  case fault_kind::small:
    m.set_disk_size(more % (4 << 20));
    return in.at(ends, [&m] { m.set_disk_size(std::nullopt); });
  case fault_kind::files:
    m.view_of_disk().refuse_files(true);
    return in.at(ends, [&m] { m.view_of_disk().refuse_files(false); });
  }
}

std::string text_of(const fault& f, uint32_t nodes) {
  return fault_names()[static_cast<size_t>(f.what)] + " of node " +
         std::to_string(victim(f, nodes)) + " at " + std::to_string(f.at) +
         " us, for " + std::to_string(f.lasts) + " us";
}

} // namespace queen::sim
