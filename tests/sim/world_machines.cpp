// How the machines of the world go and come back.

#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/watch.hpp"
#include "tests/sim/watched_store.hpp"
#include "tests/sim/world.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// As net/queend.cpp has them, with the limits of its HTTP server.
constexpr int64_t hand_over_us = second / 2, settled_us = 3 * second,
                  look_every_us = 5000;

// QUEEN_RAFT_MAX_CLOCK_SKEW_MS, and the beats of net/peer.
constexpr int64_t clock_error_max_us = second / 2;
constexpr uint64_t ticks_between_beats = 4;

// The first byte of an entry is the format level at which it was written.
bool needs_more_than(const actors::peer_message& what, uint8_t level) {
  auto raft = std::get_if<actors::raft_message>(&what.what);
  auto append =
    raft ? std::get_if<raft::append_request>(&raft->what.what) : nullptr;
  return append &&
         std::any_of(append->entries.begin(), append->entries.end(),
                     [level](auto& e) {
                       return e.kind == raft::entry_kind::command &&
                              e.payload && !e.payload->empty() &&
                              static_cast<uint8_t>(e.payload->front()) > level;
                     });
}

} // namespace

void world::post(raft::node_id from, raft::node_id to,
                 const std::string& address, actors::peer_message what) {
  // Without an address the answer goes to where the other one called from.
  if (!address.empty() && address != address_of(to))
    return; // there is nobody, or somebody else
  // Whoever has another cluster's data may say so; nobody may take it.
  if (!at_node(from).foreign())
    for (auto& wrong : watch_->posted(from, what))
      complain(std::move(wrong));
  if (at_node(to).released() && needs_more_than(what, 1))
    complain("node " + std::to_string(to) +
             " is sent an entry that its version cannot read");
  forge(options_.broken, what);
  network_->post(from, to, std::move(what));
}

void world::applied(raft::node_id where, uint32_t group, uint64_t index,
                    uint64_t digest) {
  if (!at_node(where).foreign())
    for (auto& wrong : watch_->applied(where, group, index, digest))
      complain(std::move(wrong));
}

void world::object(raft::node_id who, const std::string& to) {
  complain("node " + std::to_string(who) + ": " + to);
}

void world::fell(raft::node_id who, const std::string& why) {
  if (!why.empty())
    complain("node " + std::to_string(who) + " stopped: " + why);
  fallen_.push_back(who);
}

void world::crash(raft::node_id who, int64_t down_us) {
  auto& m = at_node(who);
  if (!m.running())
    return;
  tell("n" + std::to_string(who) + " dies");
  // What was still going back, nobody else may have heard of.
  for (auto& a : abandoned_)
    if (a.door == who && m.clients() && m.clients()->leaves(*a.what))
      a.node_died = true;
  m.kill();
  network_->left(who);
  // Its clients notice one after the other.
  for (auto& [id, c] : calls_)
    if (c.door == who && c.sent && !c.answered) {
      abandon(c, true);
      c.answered = true;
      at(client_wire(), [this, id = id] { finish(id, std::nullopt); });
    }
  if (down_us != never)
    at(now_ + down_us, [this, who, life = m.life()] {
      if (at_node(who).life() == life)
        boot(who);
    });
}

// Nobody gives a node a new disk while another one lacks data: a majority may
// then be lost for good.
void world::wipe(raft::node_id who, int64_t down_us) {
  crash(who, down_us);
  if (!others_whole(who))
    return;
  tell("n" + std::to_string(who) + " gets a new disk");
  at_node(who).wipe();
  network_->replaced(who);
}

bool world::others_whole(raft::node_id who) const {
  return std::all_of(order_.begin(), order_.end(),
                     [who](auto m) { return m->id() == who || m->whole(); });
}

void world::corrupt_tail(raft::node_id who, uint64_t which, int64_t down_us) {
  crash(who, down_us);
  if (!others_whole(who))
    return;
  tell("n" + std::to_string(who) + " loses the tail of its log");
  at_node(who).corrupt_tail(which);
  network_->replaced(who);
}

// Older versions report no wall clock, and members that leave take theirs away.
void world::jump_wall_clock(raft::node_id who, int64_t by_us) {
  auto right = std::count_if(order_.begin(), order_.end(), [who](auto m) {
    return m->id() != who && m->wall_clock_is_right();
  });
  if (2 * right <= options_.nodes || options_.released != 0 ||
      options_.members_change || options_.begins != beginning::empty)
    return;
  wall_clock_jumped_ = true;
  at_node(who).jump_wall_clock(by_us);
}

void world::set_wall_clocks_right() {
  for (auto m : order_)
    m->set_wall_clock_right();
}

// With wrong wall clocks the cluster may be late; the workload `deadlines`
// checks that it is never early.
void world::check_clocks(machine& of) {
  if (wall_clock_jumped_ || options_.released != 0 ||
      options_.broken != sabotage::none || of.paused())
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

// -- an orderly end, as at SIGTERM (net/queend.cpp) ---------------------------

void world::stop(raft::node_id who, int64_t down_us) {
  auto& m = at_node(who);
  if (!m.up() || m.stopping())
    return;
  tell("n" + std::to_string(who) + " is told to end");
  m.set_stopping();
  m.clients()->drain();
  hand_over(who, [this, who, down_us] {
    await_answers(who, [this, who, down_us] {
      auto end = [this, who, down_us] {
        at_node(who).flush();
        crash(who, down_us);
      };
      settle(who, [this, who, end] { hand_over(who, end); });
    });
  });
}

void world::hand_over(raft::node_id who, std::function<void()> then) {
  at_node(who).node()->step_aside();
  auto latest = now_ + hand_over_us;
  look_until(
    who,
    [this, who, latest] {
      return now_ >= latest || !at_node(who).node()->leads_others();
    },
    std::move(then));
}

void world::settle(raft::node_id who, std::function<void()> then) {
  auto latest = now_ + settled_us;
  look_until(
    who,
    [this, who, latest] {
      return now_ >= latest || at_node(who).clients()->settled();
    },
    std::move(then));
}

/// Nothing comes of it when the node dies first.
void world::look_until(raft::node_id who, std::function<bool()> there,
                       std::function<void()> then) {
  if (there())
    return then();
  at(now_ + look_every_us, [=, this, life = at_node(who).life()] {
    if (auto& m = at_node(who); m.up() && m.life() == life)
      look_until(who, there, then);
  });
}

void world::await_answers(raft::node_id who, std::function<void()> then) {
  look_until(
    who,
    [this, who] {
      return std::none_of(calls_.begin(), calls_.end(), [who](auto& c) {
        return c.second.door == who && c.second.sent && !c.second.answered;
      });
    },
    std::move(then));
}

// One that was cut off may not know yet that another leads.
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

void world::boot(raft::node_id who) {
  auto& m = at_node(who);
  if (m.running())
    return;
  tell("n" + std::to_string(who) + " boots");
  m.boot();
  if (!m.up())
    return;
  network_->joined(who);
  keep_ticking(who, m.life());
}

void world::keep_ticking(raft::node_id who, uint64_t life, uint64_t ticks) {
  at(now_ + edge::tick_us, [this, who, life, ticks] {
    auto& m = at_node(who);
    if (!m.up() || m.life() != life)
      return;
    m.tick();
    check_clocks(m);
    if (ticks % ticks_between_beats == 0 && !m.paused())
      network_->beat(who, [this, who, announced = m.announce()](auto to) {
        if (at_node(to).up())
          at_node(to).heard(who, announced);
      });
    keep_ticking(who, life, ticks + 1);
  });
}

// -- what must hold when nothing is wrong
// ----------------------------------------

void world::begin_calm() {
  calm_since_ = now_;
  calm_terms_.clear();
  for (uint32_t g = 0; g < options_.groups; ++g)
    calm_terms_.push_back(watch_->term_of(g));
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
    uint64_t most = 0;
    for (auto m : order_)
      if (m->up())
        most = std::max(most, applied_index(m->node()->store(g)));
    for (auto m : order_) {
      if (!m->up() || m->foreign())
        continue;
      auto has = applied_index(m->node()->store(g));
      auto says = m->node()->status(g).applied.load();
      auto who = "node " + std::to_string(m->id()) + " has group " +
                 std::to_string(g) + " up to " + std::to_string(has);
      if (has < most)
        out.push_back(who + " only, and others up to " + std::to_string(most));
      else if (says != has)
        out.push_back(who + ", and says " + std::to_string(says));
    }
  }
  return out;
}

void world::run_until_whole(int64_t most_us) {
  auto whole = [](auto m) { return m->whole() || m->foreign(); };
  for (auto latest = now_ + most_us;
       now_ < latest && !std::all_of(order_.begin(), order_.end(), whole);)
    run_until(now_ + second / 10);
}

std::vector<size_t> world::actors() const {
  std::vector<size_t> out;
  for (auto m : order_)
    out.push_back(m->running() ? m->actors() : 0);
  return out;
}

void world::heal(const std::set<raft::node_id>& down) {
  network_->set({});
  network_->mend_all();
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
