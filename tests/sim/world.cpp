#include "tests/sim/world.hpp"

#include "config/ensure.hpp"
#include "tests/sim/level_watch.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/old_data.hpp"
#include "tests/sim/watch.hpp"

#include <algorithm>
#include <ostream>

namespace queen::sim {

namespace {

constexpr int64_t restart_us = second / 2;

} // namespace

world::world(options what)
  : options_(what), order_chance_(what.seed),
    clients_chance_(what.seed ^ 0x636c69656e7473),
    wires_chance_(what.seed ^ 0x7769726573), watch_(std::make_unique<watch>()) {
  network::ends ends;
  ends.now = [this] { return now_; };
  ends.at = [this](int64_t when, std::function<void()> then) {
    at(when, std::move(then));
  };
  ends.arrived = [this](raft::node_id from, raft::node_id to,
                        actors::peer_message peer_message) {
    if (auto& m = at_node(to); m.reachable())
      m.arrived(from, std::move(peer_message));
  };
  ends.connected = [this](raft::node_id here, raft::node_id with) {
    auto &m = at_node(here), &other = at_node(with);
    if (!m.reachable() || !other.reachable())
      return;
    m.connected(with);
    m.heard(with, other.announce());
  };
  ends.disconnected = [this](raft::node_id here, raft::node_id with) {
    if (auto& m = at_node(here); m.up())
      m.disconnected(with);
  };
  ends.reachable = [this](raft::node_id here, raft::node_id peer,
                          bool reachable) {
    if (auto* node = at_node(here).node())
      node->set_peer_reachable(peer, reachable);
  };
  network_ = std::make_unique<network>(std::move(ends), wires_chance_());
  auto all = all_members();
  surroundings& around = *this;
  for (auto& [id, member] : all) {
    machine::options its;
    its.id = id;
    its.members = all;
    its.groups = options_.groups;
    its.seed = order_chance_();
    its.broken = options_.broken;
    its.occupied = options_.occupied;
    its.large_messages = options_.large;
    its.keeps_log = options_.keeps_log || options_.begins == beginning::foreign;
    its.previous_release = options_.previous_release >> id & 1;
    its.checkpoint_bytes = options_.checkpoint_bytes;
    its.tally_partitions_min = options_.tally_partitions_min;
    its.candidates_max = options_.candidates_max;
    its.small_limits = options_.small_limits;
    its.archives = options_.archives && id <= 2;
    its.repairs = options_.beyond_fault_model;
    auto made = std::make_unique<machine>(around, its);
    if (const auto level = old_level()) {
      const auto written =
        write_old_data(made->disk(), options_.groups, *level);
      ENSURE(written);
    }
    order_.push_back(made.get());
    machines_.emplace(id, std::move(made));
  }
  if (options_.beyond_fault_model)
    return; // the scenario decides which machines start
  if (options_.begins == beginning::grown)
    begin_with_one();
  for (auto m : order_)
    boot(m->id());
  if (options_.begins == beginning::foreign) {
    begin_with_foreign_data();
    boot(1);
  }
}

raft::members world::all_members() const {
  raft::members all;
  for (raft::node_id id = 1; id <= options_.nodes; ++id)
    all[id].raft = address_of(id);
  return all;
}

world::~world() {
  end_clients();
}

void world::end_clients() {
  auto calls = std::exchange(calls_, {});
  auto sleepers = std::exchange(sleepers_, {});
  for (auto& [id, c] : calls)
    c.who.destroy();
  for (auto& [id, who] : sleepers)
    who.destroy();
}

void world::complain(std::string what) {
  tell("WRONG " + what);
  complaints_.push_back(std::to_string(now_) + " us: " + std::move(what));
}

domain::uuid world::fresh_uuid() {
  return domain::make_uuid_v7(now_ / 1000, clients_chance_(),
                              clients_chance_());
}

void world::note(uint64_t what) {
  trace_ = (trace_ ^ what) * 0x9e3779b97f4a7c15;
  trace_ ^= trace_ >> 29;
}

void world::tell(const std::string& line) {
  if (!options_.trace)
    return;
  auto us = std::to_string(now_ % second);
  *options_.trace << now_ / second << '.' << std::string(6 - us.size(), '0')
                  << us << ' ' << line << '\n';
}

// -- time ---------------------------------------------------------------------

void world::at(int64_t us, std::function<void()> then) {
  events_.push_back({std::max(us, now_), ++last_number_, std::move(then)});
  std::push_heap(events_.begin(), events_.end());
}

bool world::advance() {
  auto first = events_.empty() ? never : events_.front().at;
  machine* whose = nullptr;
  for (auto m : order_)
    if (auto due = m->due(); due < first) {
      first = due;
      whose = m;
    }
  if (first == never)
    return false;
  now_ = std::max(now_, first);
  if (whose) {
    whose->wake();
    return true;
  }
  std::pop_heap(events_.begin(), events_.end());
  auto then = std::move(events_.back().then);
  events_.pop_back();
  then();
  return true;
}

bool world::step() {
  ++steps_;
  size_t ready = 0;
  for (auto m : order_)
    ready += m->ready();
  if (ready == 0) {
    if (!advance())
      return false;
  } else {
    ++turns_;
    auto chosen = order_chance_() % ready;
    note(ready << 32 | chosen);
    for (auto m : order_) {
      auto its = m->ready();
      if (chosen >= its) {
        chosen -= its;
        continue;
      }
      m->run(chosen);
      break;
    }
  }
  note(static_cast<uint64_t>(now_));
  if (!handler_suspended_)
    end_fallen_machines();
  return true;
}

void world::end_fallen_machines() {
  for (const auto& deferred : std::exchange(deferred_crashes_, {}))
    deferred();
  for (auto fallen = std::exchange(fallen_, {}); auto id : fallen) {
    // In the end, an operator leaves a node with another cluster's data down.
    // If a node with a torn log waits for it, clients cannot finish, so it gets
    // an empty disk as soon as the faults are over.
    const bool foreign = healed_ && at_node(id).foreign();
    const bool rejected = foreign && calm(now_);
    const bool awaited =
      foreign && std::any_of(order_.begin(), order_.end(), [](auto other) {
        return !other->foreign() && !other->whole();
      });
    crash(id, rejected && !awaited ? never : restart_us);
    if (awaited)
      at_node(id).wipe();
  }
}

// The other actors run on top of the handler's stack, so only one handler is
// suspended at a time.
void world::suspend_handler(int64_t us) {
  if (std::exchange(handler_suspended_, true))
    return;
  tell("the handler is suspended");
  const auto until = now_ + us;
  at(until, [] {});
  while (now_ < until && fallen_.empty() && deferred_crashes_.empty() &&
         step()) {
  }
  tell("the handler resumes");
  handler_suspended_ = false;
}

void world::set_schedule(schedule_modes modes) {
  schedule_ = modes;
  for (auto m : order_)
    m->scheduler().set_modes(modes);
}

void world::run_until(int64_t us) {
  bool there = false;
  at(us, [&] { there = true; });
  while (!there && step()) {
  }
}

} // namespace queen::sim
