// How simulated machines crash, stop and restart.

#include "config/ensure.hpp"
#include "tests/sim/effect_check.hpp"
#include "tests/sim/level_watch.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/watch.hpp"
#include "tests/sim/watched_store.hpp"
#include "tests/sim/world.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// The daemon's shutdown timeouts.
constexpr int64_t transfer_us = second / 2, settle_timeout_us = 3 * second,
                  poll_interval_us = 5000;

// Without faults, nodes catch up and elect their leaders within this time.
constexpr int64_t restart_all_us = 30 * second;

// QUEEN_RAFT_MAX_CLOCK_SKEW_MS, and the peer heartbeat interval.
constexpr int64_t clock_error_max_us = second / 2;
constexpr uint64_t ticks_between_beats = 4;

} // namespace

bool world::is_watched(raft::node_id machine_id) {
  return !options_.beyond_fault_model && !at_node(machine_id).foreign();
}

void world::post(raft::node_id from, raft::node_id to,
                 const std::string& address, actors::peer_message message) {
  // Without an address, a response goes back over the incoming connection.
  if (!address.empty() && address != address_of(to))
    return; // no node, or another one, is at that address
  // A node with foreign data may send it, but no node may accept it.
  if (is_watched(from))
    for (auto& wrong : watch_->posted(from, message))
      complain(std::move(wrong));
  if (levels_ && is_watched(from))
    levels_->on_post(to, message);
  forge(options_.broken, message);
  network_->post(from, to, std::move(message));
}

// Not at once, because the node is in the middle of changing its links.
void world::reconnect(raft::node_id from, raft::node_id to) {
  at(now_, [=, this] { network_->reset(from, to); });
}

void world::applied(raft::node_id where, uint32_t group, uint64_t index,
                    uint64_t digest) {
  if (is_watched(where))
    for (auto& wrong : watch_->applied(where, group, index, digest))
      complain(std::move(wrong));
}

void world::committed(raft::node_id where, uint32_t group,
                      const committed_record& record) {
  if (is_watched(where))
    for (auto& wrong : log_.add(group, record))
      complain(std::move(wrong));
}

const persistence::store* world::newest_store(uint32_t group) const {
  const persistence::store* newest = nullptr;
  for (auto m : order_)
    if (m->up() && !m->foreign() &&
        (!newest ||
         applied_index(m->node()->store(group)) > applied_index(*newest)))
      newest = &m->node()->store(group);
  return newest;
}

void world::follow_log(uint32_t group, committed_log::listener on_entry) {
  const auto* store = newest_store(group);
  log_.follow(group, store ? applied_index(*store) : 0, std::move(on_entry));
}

void world::check_effects() {
  const persistence::memory_store empty{
    std::make_shared<persistence::memory_volume>(), "empty"};
  for (uint32_t group = 0; group < options_.groups; ++group) {
    const auto* store = newest_store(group);
    auto replica = std::make_shared<effect_check>(store ? *store : empty);
    follow_log(group, [this, group, replica](const domain::log_entry& entry) {
      for (auto& violation : replica->add(log_.last_index(group), entry))
        complain(std::move(violation));
    });
  }
}

void world::check_levels() {
  levels_ = std::make_unique<level_watch>(*this);
}

std::optional<domain::time_us> world::cluster_time(uint32_t group) const {
  auto leader = leader_of(group);
  return leader ? std::optional{leader->time_of(group)} : std::nullopt;
}

const persistence::store& world::leader_store(uint32_t group) const {
  auto leader = leader_of(group);
  ENSURE(leader);
  return leader->node()->store(group);
}

void world::object(raft::node_id machine_id, const std::string& to) {
  complain("node " + std::to_string(machine_id) + ": " + to);
}

void world::fell(raft::node_id machine_id, const std::string& cause) {
  if (!cause.empty())
    complain("node " + std::to_string(machine_id) + " stopped: " + cause);
  fallen_.push_back(machine_id);
}

void world::crash(raft::node_id machine_id, int64_t down_us) {
  if (handler_suspended_)
    return deferred_crashes_.push_back(
      [=, this] { crash(machine_id, down_us); });
  auto& m = at_node(machine_id);
  if (!m.running())
    return;
  tell("n" + std::to_string(machine_id) + " dies");
  // The other nodes may not have learned of leases that were still being
  // released.
  for (auto& a : abandoned_)
    if (a.entry_node == machine_id && m.clients() &&
        m.clients()->is_cancelling(*a.command))
      a.node_died = true;
  m.kill();
  network_->left(machine_id);
  // Its clients notice one after the other.
  for (auto& [id, c] : calls_)
    if (c.entry_node == machine_id && c.sent && !c.answered) {
      abandon(c, true);
      c.answered = true;
      at(client_wire(), [this, id = id] { finish(id, std::nullopt); });
    }
  if (down_us != never)
    at(now_ + down_us, [this, machine_id, life = m.life()] {
      if (at_node(machine_id).life() == life)
        boot(machine_id);
    });
}

void world::switch_off(raft::node_id machine_id) {
  at_node(machine_id).switch_off(true);
  crash(machine_id, never);
}

void world::switch_on(raft::node_id machine_id) {
  at_node(machine_id).switch_off(false);
  boot(machine_id);
}

// A disk is never replaced while another node lacks data, because a majority
// could then be lost.
void world::wipe(raft::node_id machine_id, int64_t down_us) {
  if (handler_suspended_)
    return deferred_crashes_.push_back(
      [=, this] { wipe(machine_id, down_us); });
  crash(machine_id, down_us);
  if (!others_whole(machine_id))
    return;
  tell("n" + std::to_string(machine_id) + " gets a new disk");
  at_node(machine_id).wipe();
  // The manual allows the old settings with or without QUEEN_RAFT_JOIN.
  if (options_.nodes > 2 && !options_.members_change && down_us % 2 == 0)
    at_node(machine_id).set_joins();
  network_->replaced(machine_id);
}

bool world::others_whole(raft::node_id machine_id) const {
  return std::all_of(order_.begin(), order_.end(), [machine_id](auto m) {
    return m->id() == machine_id || m->whole();
  });
}

void world::corrupt_tail(raft::node_id machine_id, uint64_t which,
                         int64_t down_us) {
  if (handler_suspended_)
    return deferred_crashes_.push_back(
      [=, this] { corrupt_tail(machine_id, which, down_us); });
  crash(machine_id, down_us);
  if (!others_whole(machine_id))
    return;
  tell("n" + std::to_string(machine_id) + " loses the tail of its log");
  at_node(machine_id).corrupt_tail(which);
  watch_->lost_tail(machine_id);
  network_->replaced(machine_id);
}

// Members that leave take their wall clocks away.
void world::jump_wall_clock(raft::node_id machine_id, int64_t by_us) {
  auto right =
    std::count_if(order_.begin(), order_.end(), [machine_id](auto m) {
      return m->id() != machine_id && m->wall_clock_is_right();
    });
  if (2 * right <= options_.nodes || options_.members_change ||
      options_.begins != beginning::empty)
    return;
  wall_clock_jumped_ = true;
  at_node(machine_id).jump_wall_clock(by_us);
}

void world::set_wall_clocks_right() {
  for (auto m : order_)
    m->set_wall_clock_right();
}

// With wrong wall clocks the cluster may be late; the workload `deadlines`
// checks that it is never early.
void world::check_clocks(machine& of) {
  if (wall_clock_jumped_ || options_.broken != sabotage::none ||
      options_.beyond_fault_model || of.paused())
    return;
  for (uint32_t g = 0; g < options_.groups; ++g)
    if (leader_of(g) == &of &&
        std::abs(of.clock_error_us(g)) > clock_error_max_us)
      object(of.id(), "the clock of group " + std::to_string(g) + " is " +
                        std::to_string(of.clock_error_us(g)) +
                        " us from true time, and all wall clocks are right");
}

void world::move_all(int64_t down_us) {
  ++port_;
  for (auto m : order_) {
    m->set_members(all_members());
    crash(m->id(), down_us);
  }
}

void world::skip_time(int64_t us) {
  run_until_whole(restart_all_us);
  for (auto m : order_)
    crash(m->id(), never);
  run_until(now_ + us);
  for (auto m : order_)
    boot(m->id());
  const auto deadline = now_ + restart_all_us;
  for (uint32_t g = 0; g < options_.groups; ++g)
    while (!leader_of(g) && now_ < deadline)
      run_until(now_ + poll_interval_us);
}

// -- graceful shutdown, as on SIGTERM -----------------------------------------

void world::stop(raft::node_id machine_id, int64_t down_us) {
  auto& m = at_node(machine_id);
  if (!m.up() || m.stopping())
    return;
  tell("n" + std::to_string(machine_id) + " is told to end");
  m.set_stopping();
  m.clients()->drain();
  transfer_leadership(machine_id, [this, machine_id, down_us] {
    await_answers(machine_id, [this, machine_id, down_us] {
      auto end = [this, machine_id, down_us] {
        at_node(machine_id).flush();
        crash(machine_id, down_us);
      };
      settle(machine_id,
             [this, machine_id, end] { transfer_leadership(machine_id, end); });
    });
  });
}

void world::transfer_leadership(raft::node_id machine_id,
                                std::function<void()> then) {
  at_node(machine_id).node()->transfer_leaderships();
  auto deadline = now_ + transfer_us;
  poll_until(
    machine_id,
    [this, machine_id, deadline] {
      return now_ >= deadline || !at_node(machine_id).node()->leads_others();
    },
    std::move(then));
}

void world::settle(raft::node_id machine_id, std::function<void()> then) {
  auto deadline = now_ + settle_timeout_us;
  poll_until(
    machine_id,
    [this, machine_id, deadline] {
      return now_ >= deadline || at_node(machine_id).clients()->settled();
    },
    std::move(then));
}

/// `then` is never called if the node dies first.
void world::poll_until(raft::node_id machine_id,
                       std::function<bool()> condition,
                       std::function<void()> then) {
  if (condition())
    return then();
  at(now_ + poll_interval_us, [=, this, life = at_node(machine_id).life()] {
    if (auto& m = at_node(machine_id); m.up() && m.life() == life)
      poll_until(machine_id, condition, then);
  });
}

void world::await_answers(raft::node_id machine_id,
                          std::function<void()> then) {
  poll_until(
    machine_id,
    [this, machine_id] {
      return std::none_of(calls_.begin(), calls_.end(), [machine_id](auto& c) {
        return c.second.entry_node == machine_id && c.second.sent &&
               !c.second.answered;
      });
    },
    std::move(then));
}

// A partitioned leader may not know yet that it was replaced.
machine* world::leader_of(uint32_t group) const {
  machine* out = nullptr;
  uint64_t newest = 0;
  for (auto m : order_) {
    if (!m->up())
      continue;
    auto& s = m->node()->status(group);
    if (s.leads.load() && s.quorum.load() && s.term.load() >= newest) {
      newest = s.term.load();
      out = m;
    }
  }
  return out;
}

void world::boot(raft::node_id machine_id) {
  auto& m = at_node(machine_id);
  if (m.running() || m.switched_off())
    return;
  tell("n" + std::to_string(machine_id) + " boots");
  m.boot();
  if (!m.reachable())
    return;
  network_->joined(machine_id);
  keep_ticking(machine_id, m.life());
}

void world::keep_ticking(raft::node_id machine_id, uint64_t life,
                         uint64_t ticks) {
  at(now_ + edge::tick_us, [this, machine_id, life, ticks] {
    auto& m = at_node(machine_id);
    if (!m.reachable() || m.life() != life)
      return;
    m.tick();
    check_clocks(m);
    if (levels_ && is_watched(machine_id))
      levels_->on_tick(m);
    if (ticks % ticks_between_beats == 0 && !m.paused())
      network_->beat(machine_id,
                     [this, machine_id, announced = m.announce()](auto to) {
                       if (at_node(to).reachable())
                         at_node(to).heard(machine_id, announced);
                     });
    keep_ticking(machine_id, life, ticks + 1);
  });
}

// -- invariants without faults ------------------------------------------------

std::vector<raft::term_t> world::terms() const {
  std::vector<raft::term_t> out;
  for (uint32_t g = 0; g < options_.groups; ++g)
    out.push_back(watch_->term_of(g));
  return out;
}

void world::begin_calm() {
  calm_since_ = now_;
  calm_terms_ = terms();
}

complaints world::elections_in_calm() const {
  complaints out;
  for (uint32_t g = 0; g < calm_terms_.size(); ++g)
    for (auto leader : watch_->leaders_since(g, calm_terms_[g]))
      if (leader != 1 + g % options_.nodes)
        out.push_back("group " + std::to_string(g) + " has elected node " +
                      std::to_string(leader) + " though nothing was wrong");
  return out;
}

complaints world::lagging() const {
  complaints out;
  for (uint32_t g = 0; g < options_.groups; ++g) {
    uint64_t newest = 0;
    for (auto m : order_)
      if (m->up())
        newest = std::max(newest, applied_index(m->node()->store(g)));
    for (auto m : order_) {
      if (!m->up() || m->foreign())
        continue;
      auto has = applied_index(m->node()->store(g));
      auto reported = m->node()->status(g).applied.load();
      auto machine_id = "node " + std::to_string(m->id()) + " has group " +
                        std::to_string(g) + " up to " + std::to_string(has);
      if (has < newest)
        out.push_back(machine_id + " only, and others up to " +
                      std::to_string(newest));
      else if (reported != has)
        out.push_back(machine_id + ", and says " + std::to_string(reported));
    }
  }
  return out;
}

void world::run_until_whole(int64_t most_us) {
  auto whole = [](auto m) { return m->whole() || m->foreign(); };
  for (auto deadline = now_ + most_us;
       now_ < deadline && !std::all_of(order_.begin(), order_.end(), whole);)
    run_until(now_ + second / 10);
}

std::vector<size_t> world::actors() const {
  std::vector<size_t> out;
  for (auto m : order_)
    out.push_back(m->running() ? m->actors() : 0);
  return out;
}

void world::heal(const std::set<raft::node_id>& down) {
  healed_ = true;
  network_->set({});
  network_->heal_all();
  for (auto& [id, m] : machines_) {
    m->heal();
    if (m->up() && m->stopping())
      crash(id, 0);
    if (down.count(id) == 0)
      boot(id);
    else if (m->running())
      crash(id, never);
  }
}

} // namespace queen::sim
