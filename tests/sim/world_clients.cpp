// How the world carries clients' calls, and how its machines go and come back.

#include "tests/sim/world.hpp"

#include "actors/domain/operations.hpp"
#include "tests/sim/level_watch.hpp"
#include "tests/sim/machine.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// A client's own patience, beyond what its call asks to wait.
constexpr int64_t client_gives_up_us = 40 * second;
// Some do not even wait for that.
constexpr uint64_t hangs_up_one_in = 40;
// Between a client and its node, at most.
constexpr uint64_t client_wire_us = 300;
// A thawed node reads its sockets four times as fast as they have filled, and
// within this time.
constexpr int64_t backlog_max_us = second / 2, backlog_speedup = 4;
constexpr int insist_times = 100;
// A leader refuses what grows when its disk has been over its mark for so long.
constexpr int64_t gate_closes_us = second;
// The largest message that clients push, and what stands around it.
constexpr size_t message_bytes_max = 80 << 10;

std::string name_of_call(const domain::command& what) {
  return std::visit(
    []<class T>(const T&) { return std::string{domain::operation<T>::name}; },
    what);
}

int64_t patience_of(const domain::command& what) {
  if (auto pop = std::get_if<domain::pop>(&what))
    return pop->wait ? int64_t{pop->timeout_ms} * 1000 : 0;
  if (auto fetch = std::get_if<domain::fetch>(&what))
    return int64_t{fetch->max_wait_ms} * 1000;
  if (auto watch = std::get_if<domain::watch_keys>(&what))
    return int64_t{watch->timeout_ms} * 1000;
  return 0;
}

} // namespace

fate heard::end() const {
  if (!reply)
    return fate::unknown;
  if (auto why = std::get_if<error>(&*reply))
    // The only errors that promise that nothing was written.
    return why->code == errc::overloaded || why->code == errc::storage_full
             ? fate::refused
             : fate::unknown;
  if (auto verdict = std::get_if<domain::transaction_reply>(&*reply))
    return verdict->reason == domain::abort_reason::none ? fate::done
                                                         : fate::refused;
  return fate::done;
}

// -- calls --------------------------------------------------------------------

world::asking world::ask(domain::command what, raft::node_id door,
                         envelope http) {
  return {*this, std::move(what), door, http, {}};
}

world::sleeping world::sleep(int64_t us) {
  return {*this, us};
}

void world::sleeping::await_suspend(std::coroutine_handle<> who) {
  auto id = ++in.last_call_;
  in.sleepers_.emplace(id, who);
  in.at(in.now_ + us, [&world = in, id] {
    auto i = world.sleepers_.find(id);
    if (i == world.sleepers_.end())
      return;
    auto who = i->second;
    world.sleepers_.erase(i);
    who.resume();
  });
}

uint32_t world::group_of(const domain::command& what) const {
  auto tenant =
    std::visit([](auto& c) -> const domain::uuid& { return c.tenant; }, what);
  return (tenant.bytes[14] + tenant.bytes[15]) % options_.groups;
}

int64_t world::client_wire() {
  return now_ + static_cast<int64_t>(wires_chance_() % client_wire_us);
}

// When all is well again, nobody asks a node that has no part in the cluster.
raft::node_id world::any_door() {
  auto one = 1 + wires_chance_() % options_.nodes;
  bool serves = !calm(now_) || !at_node(one).foreign();
  return serves ? one : one % options_.nodes + 1;
}

void world::begin(asking& what, std::coroutine_handle<> who) {
  auto id = ++last_call_;
  call c;
  c.into = &what;
  c.who = who;
  c.what = std::make_shared<const domain::command>(std::move(what.what));
  c.entry_node = what.entry_node ? what.entry_node : any_door();
  c.http = what.http;
  c.wait = waits_.size();
  waits_.push_back({name_of_call(*c.what),
                    {now_, never},
                    patience_of(*c.what) + c.http.body_delay_us});
  auto patience = waits_.back().patience_us;
  auto leaves = patience + client_gives_up_us;
  if (wires_chance_() % hangs_up_one_in == 0) {
    // Half of them while it is being answered.
    auto most = wires_chance_() % 2 ? patience + second / 20 : second / 500;
    leaves =
      static_cast<int64_t>(wires_chance_() % static_cast<uint64_t>(most));
  }
  at(now_ + leaves, [this, id] {
    auto late = calls_.find(id);
    if (late == calls_.end())
      return;
    auto& c = late->second;
    if (now_ < freezes_[c.entry_node].until_us)
      return; // the node misses the reset
    if (auto clients = at_node(c.entry_node).clients()) {
      clients->disconnect(group_of(*c.what), c.what, id);
      abandon(c, false);
    }
    finish(id, std::nullopt);
  });
  calls_.emplace(id, std::move(c));
  most_calls_ = std::max(most_calls_, calls_.size());
  const auto held_us = std::max<int64_t>(0, requests_held_until_ - now_);
  at(client_wire() + held_us, [this, id] { arrive(id); });
}

void world::freeze(raft::node_id who, int64_t for_us) {
  freezes_[who] = {now_ + for_us, std::clamp<int64_t>(for_us / backlog_speedup,
                                                      1, backlog_max_us)};
  at_node(who).pause(now_ + for_us);
}

void world::when_readable(uint64_t id, const std::function<void(call&)>& read) {
  const auto open = calls_.find(id);
  if (open == calls_.end())
    return;
  const auto frozen = freezes_[open->second.entry_node];
  if (now_ >= frozen.until_us)
    return read(open->second);
  const auto unread_us =
    wires_chance_() % static_cast<uint64_t>(frozen.backlog_us);
  at(frozen.until_us + static_cast<int64_t>(unread_us),
     [this, id, read] { when_readable(id, read); });
}

void world::arrive(uint64_t id) {
  when_readable(id, [this, id](call& head) {
    const auto* clients = at_node(head.entry_node).clients();
    if (!clients || clients->draining())
      finish(id, error{errc::overloaded, "connection refused"});
    else if (head.http.body_delay_us != 0)
      await_body(id, head);
    else
      dispatch(id, head, 0);
  });
}

void world::await_body(uint64_t id, const call& head) {
  auto& node = at_node(head.entry_node);
  const auto read_body = [this, id, &node, life = node.life(),
                          first_read_us =
                            node.clients()->now_us()](call& complete) {
    const auto* clients = node.clients();
    if (!clients || clients->draining() || node.life() != life)
      return finish(id, std::nullopt); // the connection was closed
    dispatch(id, complete, clients->now_us() - first_read_us);
  };
  at(now_ + head.http.body_delay_us,
     [this, id, read_body] { when_readable(id, read_body); });
}

void world::dispatch(uint64_t id, call& complete, int64_t age_us) {
  auto* clients = at_node(complete.entry_node).clients();
  const auto group = group_of(*complete.what);
  complete.sent = true;
  if (levels_)
    levels_->on_request(*complete.what);
  complete.what = std::make_shared<const domain::command>(
    clients->stamped(group, *complete.what, age_us, complete.http.silence_us));
  if (auto leader = leader_of(group);
      leader && leader->disk_high_for(gate_closes_us))
    complete.full_term = leader->node()->status(group).term;
  clients->submit(group, complete.what, id, complete.http);
}

// Its client has not seen an answer, though one may be on its way.
void world::abandon(const call& what, bool node_died) {
  auto pop = domain::pop_of(*what.what);
  if (pop && !pop->auto_ack && what.sent)
    abandoned_.push_back({what.what, what.entry_node, now_, node_died});
}

std::vector<std::shared_ptr<const domain::command>>
world::waiting_pops(int64_t for_us) const {
  std::vector<std::shared_ptr<const domain::command>> out;
  for (auto& [id, c] : calls_)
    if (auto pop = std::get_if<domain::pop>(c.what.get());
        pop && pop->wait && c.sent && !c.answered &&
        machines_.at(c.entry_node)->healthy() &&
        waits_[c.wait].when.asked + for_us <= now_)
      out.push_back(c.what);
  return out;
}

std::map<std::string, std::shared_ptr<const domain::command>>
world::open_requests() const {
  std::map<std::string, std::shared_ptr<const domain::command>> out;
  for (auto& [id, c] : calls_)
    if (c.sent && !c.answered && machines_.at(c.entry_node)->healthy())
      out[name_of_call(*c.what) + " " + std::to_string(id) + " at node " +
          std::to_string(c.entry_node)] = c.what;
  return out;
}

void world::answered(uint64_t id, domain::reply what) {
  auto i = calls_.find(id);
  if (i == calls_.end())
    return; // it did not wait any longer
  if (std::exchange(i->second.answered, true))
    return complain("a call was answered twice");
  if (std::holds_alternative<error>(what))
    abandon(i->second, false); // whatever it took, nobody has
  check_answer(i->second, what);
  at(client_wire(), [this, id, what = std::move(what)]() mutable {
    finish(id, std::move(what));
  });
}

void world::check_batch(const domain::pop& asked,
                        const domain::pop_reply& got) {
  size_t messages = 0;
  for (auto& p : got.partitions)
    messages += p.messages.size();
  if (!asked.autopilot &&
      (messages > asked.batch || got.partitions.size() > asked.partitions))
    complain("a pop of " + std::to_string(asked.batch) + " messages from " +
             std::to_string(asked.partitions) + " partitions got " +
             std::to_string(messages) + " from " +
             std::to_string(got.partitions.size()));
}

void world::check_fetch(const domain::fetch& request,
                        const domain::fetch_reply& reply) {
  for (size_t i = 0; i < reply.entries.size(); ++i) {
    auto expected = request.entries.at(i).offset;
    for (const auto& record : reply.entries[i].records)
      if (record.offset != expected++ ||
          record.offset >= reply.entries[i].high_watermark)
        return complain("a fetch has a gap, or exceeds its high watermark");
  }
}

void world::check_answer(const call& of, const domain::reply& answer) {
  if (levels_)
    levels_->on_reply(*of.what, answer);
  if (auto fetched = std::get_if<domain::fetch_reply>(&answer))
    check_fetch(std::get<domain::fetch>(*of.what), *fetched);
  auto leader = leader_of(group_of(*of.what));
  // The leader of a later term may have accepted it, even if the full node has
  // not heard of that term yet.
  const auto has_later_term = [&](machine* host) {
    return host->up() &&
           host->node()->status(group_of(*of.what)).term > of.full_term;
  };
  if (leader && std::ranges::none_of(order_, has_later_term) &&
      leader->node()->status(group_of(*of.what)).term == of.full_term &&
      leader->disk_high_for(gate_closes_us) && domain::grows(*of.what) &&
      heard{answer, {}}.end() == fate::done)
    complain("a " + name_of_call(*of.what) +
             " grew the disk of its leader, which had no room");
  if (auto pop = domain::pop_of(*of.what))
    if (auto reply = domain::pop_reply_of(answer))
      check_batch(*pop, *reply);
  if (options_.large &&
      domain::encode(answer).size() > reply_bytes_max + message_bytes_max)
    complain("the answer to a " + name_of_call(*of.what) + " has " +
             std::to_string(domain::encode(answer).size()) + " bytes");
}

void world::finish(uint64_t id, std::optional<domain::reply> what) {
  auto i = calls_.find(id);
  if (i == calls_.end())
    return;
  auto c = std::move(i->second);
  calls_.erase(i);
  auto& when = waits_[c.wait].when;
  when.answered = now_;
  note(id);
  c.into->got = {std::move(what), when};
  c.who.resume();
}

domain::reply world::insist(const domain::command& what) {
  for (int n = 0; n < insist_times; ++n) {
    std::optional<domain::reply> got;
    bool finished = false;
    auto once = [&]() -> client {
      auto answer = co_await ask(what);
      got = std::move(answer.reply);
      finished = true;
    };
    once();
    while (!finished && step()) {
    }
    if (got && !std::holds_alternative<error>(*got))
      return std::move(*got);
    run_until(now_ + second / 5);
  }
  complain("nobody answers a " + name_of_call(what));
  return error{errc::no_leader, ""};
}

} // namespace queen::sim
