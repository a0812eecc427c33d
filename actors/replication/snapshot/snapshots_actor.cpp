#include "actors/replication/snapshot/snapshots_actor.hpp"

#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/snapshot/outgoing_snapshot.hpp"
#include "actors/replication/snapshot/snapshot_names.hpp"
#include "actors/replication/snapshot/snapshot_receiver.hpp"
#include "actors/runtime/inspection.hpp"

#include <caf/send.hpp>

#include <map>

#include <fmt/format.h>

namespace queen::actors {

namespace {

// The pause after a failed transfer grows by a second with each failure. It
// starts short, because the group may be unable to commit without the receiver.
constexpr std::chrono::seconds failure_pause_max{5};
// Longer than it takes to verify and open a large copy, when no word comes.
constexpr std::chrono::minutes silence_max{5};

class office {
public:
  office(snapshots_actor::pointer self, snapshots_wiring wiring)
    : self_(self), wiring_(std::move(wiring)) {}

  void start(start_snapshots all) { groups_ = std::move(all.groups); }
  void send(const send_snapshot& order);
  void receive(const snapshot_message& m);
  void renew(raft::node_id with);
  void settle(const snapshot_released& m);
  void look_around();
  void tell_failure(const queen::actors::report_failure& m);
  actor_status inspect(bool whole) const;

private:
  struct sending {
    send_snapshot order;                     // the last one for that node
    std::unique_ptr<outgoing_snapshot> copy; // null: given up, and not told yet
    snapshot_sender state;
    bool sent_data = false;
  };
  struct receiving {
    receiving(persistence::disk& on, std::string directory)
      : copy(on, std::move(directory)) {}

    incoming_snapshot copy;
    snapshot_receiver state;
    peer_link_actor link;       // to the sender
    int64_t waits_since_us = 0; // for the sender, and not for the disk
  };

  void post(const peer_link_actor& link, uint32_t group,
            decltype(peer_message::body) what);
  void watch();

  void offer_again(sending& out);
  void progress(sending& out, const snapshot_progress& word);
  void give_up(sending& out, const std::string& why);

  receiving& of_group(uint32_t group);
  void react(uint32_t group, receiving& in, const peer_link_actor& link,
             snapshot_receiver::reaction what);
  result<void> perform(uint32_t group, receiving& in,
                       const snapshot_receiver::step& step);
  result<void> hand_over(uint32_t group, receiving& in);
  raft::index_t held(uint32_t group);

  snapshots_actor::pointer self_;
  snapshots_wiring wiring_;
  std::vector<start_snapshots::group> groups_;
  // By group and receiver.
  std::map<std::pair<uint32_t, raft::node_id>, std::unique_ptr<sending>> out_;
  std::map<std::pair<uint32_t, raft::node_id>, std::chrono::seconds> pauses_;
  std::map<uint32_t, std::unique_ptr<receiving>> in_;
  bool watching_ = false;
};

void office::post(const peer_link_actor& link, uint32_t group,
                  decltype(peer_message::body) what) {
  self_->send(link, queen::actors::post{{group, std::move(what)}});
}

void office::watch() {
  if (!std::exchange(watching_, true))
    self_->delayed_send(self_, silence_max, queen::actors::expire_transfers{});
}

void office::look_around() {
  watching_ = false;
  for (auto& [key, out] : out_)
    if (out->copy && out->state.silent())
      give_up(*out, "it has not responded for several minutes");
  bool open = !out_.empty();
  for (auto& [group, in] : in_) {
    if (in->state.silent())
      react(group, *in, in->link, in->state.failed());
    open |= in->state.receiving();
  }
  if (open)
    watch();
}

// -- sending ------------------------------------------------------------------

void office::send(const send_snapshot& order) {
  auto& out = out_[{order.group, order.to}];
  if (out) { // on its way, or refused a moment ago
    auto old = std::exchange(out->order, order).link;
    if (old != order.link) // it left the group and came back meanwhile
      offer_again(*out);
    return;
  }
  auto directory =
    wiring_.directory + "/" + outgoing_name(order.to, order.group);
  out = std::make_unique<sending>();
  out->order = order;
  out->copy =
    std::make_unique<outgoing_snapshot>(*wiring_.disk, std::move(directory));
  if (wiring_.formats)
    if (auto reads = wiring_.formats->check_node(order.to, order.level); !reads)
      return give_up(*out, reads.reason().detail);
  snapshot_offer offer;
  offer.snapshot = wiring_.env->random();
  offer.term = order.term;
  if (auto done = out->copy->make(*groups_[order.group].store, offer); !done)
    return give_up(*out, done.reason().detail);
  out->state = snapshot_sender{std::move(offer), wiring_.pace};
  post(order.link, order.group, out->state.offer());
  watch();
}

// On a link that knows nothing of what the last one carried.
void office::offer_again(sending& out) {
  if (!out.copy)
    return;
  out.state.link_renewed();
  post(out.order.link, out.order.group, out.state.offer());
}

void office::progress(sending& out, const snapshot_progress& word) {
  for (const auto& piece : out.state.on(word)) {
    auto chunk = out.copy->read(out.state.offer(), piece);
    if (!chunk)
      return give_up(out, chunk.reason().detail);
    post(out.order.link, out.order.group, std::move(*chunk));
    out.sent_data = true;
  }
  if (out.state.stands() == snapshot_sender::standing::refused) {
    // The receiver checks what it got, so this node's files may be corrupt. If
    // they are, the store's failure handler starts a repair.
    const auto sound =
      out.sent_data ? groups_[out.order.group].store->verify() : result<void>{};
    return give_up(out, sound ? "it refused" : sound.reason().detail);
  }
  if (out.state.stands() == snapshot_sender::standing::open)
    return;
  const auto order = out.order;
  const auto index = out.state.offer().index;
  wiring_.notice(fmt::format("group {}: node {} has a copy of this node's "
                             "store (a snapshot up to index {})",
                             order.group, order.to, index));
  out_.erase({order.group, order.to});
  pauses_.erase({order.group, order.to});
  self_->send(order.listener, snapshot_sent{order.to, index});
}

void office::give_up(sending& out, const std::string& why) {
  const auto& order = out.order;
  wiring_.notice(
    fmt::format("group {}: failed to send a snapshot to node {}: {}",
                order.group, order.to, why));
  out.copy.reset();
  auto& pause = pauses_[{order.group, order.to}];
  if (pause < failure_pause_max)
    ++pause;
  self_->delayed_send(self_, pause,
                      queen::actors::report_failure{order.group, order.to});
}

void office::tell_failure(const queen::actors::report_failure& m) {
  const auto order = out_.at({m.group, m.to})->order;
  out_.erase({m.group, m.to});
  self_->send(order.listener, snapshot_sent{m.to, 0});
}

// -- receiving ----------------------------------------------------------------

office::receiving& office::of_group(uint32_t group) {
  auto& in = in_[group];
  if (!in)
    in = std::make_unique<receiving>(*wiring_.disk, wiring_.directory + "/" +
                                                      incoming_name(group));
  return *in;
}

/// Nothing, when the store cannot say: the copy will do better.
raft::index_t office::held(uint32_t group) {
  applier_state now{*groups_[group].store};
  return now.load() ? now.applied_index() : 0;
}

void office::react(uint32_t group, receiving& in, const peer_link_actor& link,
                   snapshot_receiver::reaction what) {
  for (const auto& step : what.steps) {
    const auto done = perform(group, in, step);
    if (done)
      continue;
    wiring_.notice(
      fmt::format("group {}: failed to receive a snapshot from node {}: {}",
                  group, in.state.sender(), done.reason().detail));
    what = in.state.failed();
    // What cannot be dropped now is before the next copy, or at the next boot.
    std::ignore = in.copy.drop();
    break;
  }
  if (what.word)
    post(link, group, *what.word);
}

result<void> office::perform(uint32_t group, receiving& in,
                             const snapshot_receiver::step& step) {
  const auto& files = in.state.offer().files;
  if (std::holds_alternative<snapshot_receiver::begin_copy>(step))
    return in.copy.begin(files, groups_[group].store->size().disk_bytes);
  if (std::holds_alternative<snapshot_receiver::drop_copy>(step))
    return in.copy.drop();
  if (const auto* w = std::get_if<snapshot_receiver::write_copy>(&step))
    return in.copy.write(files[w->at.file].name, w->at.position, w->bytes.view,
                         w->ends_file);
  return hand_over(group, in);
}

result<void> office::hand_over(uint32_t group, receiving& in) {
  auto last = in.copy.check(wiring_.open_store, *groups_[group].store);
  if (!last && last.reason().code == errc::bad_setting)
    wiring_.fatal(last.reason());
  if (!last)
    return last.reason();
  if (wiring_.format)
    TRY(wiring_.format->allow(last->level));
  self_->send(groups_[group].raft,
              snapshot_arrived{group, in.copy.directory(), last->index,
                               last->term, self_});
  return {};
}

void office::receive(const snapshot_message& m) {
  const auto group = m.message.group;
  if (const auto* word = std::get_if<snapshot_progress>(&m.message.body)) {
    if (auto i = out_.find({group, m.from}); i != out_.end() && i->second->copy)
      progress(*i->second, *word);
    return;
  }
  auto& in = of_group(group);
  if (const auto* offer = std::get_if<snapshot_offer>(&m.message.body)) {
    auto what = in.state.on(m.from, *offer, held(group),
                            wiring_.env->steady_us() - in.waits_since_us);
    if (in.state.sender() == m.from)
      in.link = m.link;
    react(group, in, m.link, std::move(what));
    watch();
  } else if (const auto* chunk = std::get_if<snapshot_chunk>(&m.message.body)) {
    react(group, in, m.link, in.state.on(m.from, *chunk));
  }
  if (in.state.sender() == m.from)
    in.waits_since_us = wiring_.env->steady_us();
}

void office::renew(raft::node_id with) {
  for (auto& [key, out] : out_)
    if (key.second == with)
      offer_again(*out);
}

void office::settle(const snapshot_released& m) {
  auto& in = of_group(m.group);
  react(m.group, in, in.link, in.state.settled(m.index));
}

actor_status office::inspect(bool whole) const {
  actor_status out;
  std::vector<inspection_fields> sends, receives;
  for (const auto& [key, copy] : out_)
    sends.push_back(
      inspection_fields{}.number("group", key.first).number("to", key.second));
  for (const auto& [group, copy] : in_)
    if (copy->state.receiving())
      receives.push_back(inspection_fields{}
                           .number("group", group)
                           .number("from", copy->state.sender()));
  out.active = !sends.empty() || !receives.empty();
  if (whole)
    out.state.list("sends", std::move(sends))
      .list("receives", std::move(receives));
  return out;
}

} // namespace

snapshots_actor::behavior_type snapshots(snapshots_actor::pointer self,
                                         snapshots_wiring wiring) {
  auto run = std::make_shared<office>(self, std::move(wiring));
  enable_inspection(self, run.get());
  return {
    [run](start_snapshots& all) { run->start(std::move(all)); },
    [run](const send_snapshot& order) { run->send(order); },
    [run](const snapshot_message& m) { run->receive(m); },
    [run](const snapshot_link_renewed& m) { run->renew(m.with); },
    [run](const snapshot_released& m) { run->settle(m); },
    [run](const expire_transfers&) { run->look_around(); },
    [run](const report_failure& m) { run->tell_failure(m); },
  };
}

} // namespace queen::actors
