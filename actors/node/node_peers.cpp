// What a node hears from the others, asks them and tells them.

#include "actors/node/node.hpp"
#include "actors/snapshot/same_cluster.hpp"

#include <caf/send.hpp>

namespace queen::actors {

void node::arrived(raft::node_id from, peer_message what) {
  // Of a node with other settings, or with the data of another cluster.
  if (what.group >= groups_.size() || strangers_.has(from))
    return;
  if (auto question = std::get_if<node_question>(&what.what))
    return asked(from, std::move(*question));
  if (auto answer = std::get_if<node_answer>(&what.what))
    return questions_->answered(from, std::move(*answer));
  auto& group = *groups_[what.group];
  auto call = [&](auto& peer_message) {
    caf::anon_send(group.tenants, call_arrived{from, std::move(peer_message)});
  };
  if (auto r = std::get_if<raft_message>(&what.what))
    caf::anon_send(group.raft, raft_arrived{std::move(*r)});
  else if (auto asked = std::get_if<call_message>(&what.what))
    call(*asked);
  else if (auto answer = std::get_if<answer_message>(&what.what))
    call(*answer);
  else if (auto gone = std::get_if<forget_message>(&what.what))
    call(*gone);
  else if (links_)
    caf::anon_send(snapshots_,
                   snapshot_message{from, links_->to(from), std::move(what)});
}

void node::view(uint32_t group, std::function<void(raft_view)> answer) const {
  caf::anon_send(groups_[group]->raft, view_raft{std::move(answer)});
}

// -- questions about a node as a whole ----------------------------------------

void node::ask(raft::node_id whom, std::string what,
               std::chrono::microseconds wait, node_questions::told answer) {
  auto link = links_ ? links_->to(whom) : peer_link_actor{};
  if (!link)
    return answer(error{errc::not_found, "no member has this id"});
  if (auto read = formats_->read_by(whom, questions_since); !read)
    return answer(read.reason());
  auto until = parts_.env->steady_us() + wait.count();
  if (auto question =
        questions_->ask(whom, std::move(what), until, std::move(answer)))
    caf::anon_send(link, post{{0, std::move(*question)}});
}

void node::answer_others(answerer how) {
  std::lock_guard lock{answerer_mutex_};
  answerer_ = std::move(how);
}

void node::asked(raft::node_id from, node_question what) {
  std::lock_guard lock{answerer_mutex_};
  if (!answerer_)
    return;
  auto back = [links = links_, from, number = what.question](std::string text) {
    if (auto link = links ? links->to(from) : peer_link_actor{})
      caf::anon_send(link, post{{0, node_answer{number, std::move(text)}}});
  };
  answerer_(std::move(what.what), std::move(back));
}

// The identity stands in group 0 once that has risen to level 2.
void node::learn_cluster() {
  if (format_.named() || status(0).level.load() == first_level)
    return;
  auto cluster = cluster_of(store(0));
  if (!cluster || cluster->nil())
    return;
  formats_->name_cluster(*cluster);
  // Without a file to write it into, the next beat tries again.
  (void)format_.name_cluster(to_string(*cluster));
}

std::string node::announce() {
  learn_cluster();
  auto mine = formats_->mine();
  mine.clocks = {boot_id_, parts_.env->steady_us(), parts_.env->wall_us(), {}};
  for (auto& g : groups_)
    mine.clocks.ahead_us.push_back(g->status->clock.reported_ahead_us());
  return encode(mine);
}

void node::tick() {
  questions_->tick(parts_.env->steady_us());
  for (auto& g : groups_)
    g->status->clock.adjust(*parts_.env);
}

void node::heard(raft::node_id from, std::string_view announced) {
  using verdict = other_clusters::verdict;
  learn_cluster();
  auto told = decode_announcement(announced);
  auto found = strangers_.heard(from, formats_->mine().cluster, told.cluster);
  peer_clocks_->heard(from,
                      found == verdict::fits ? std::exchange(told.clocks, {})
                                             : clock_report{},
                      parts_.env->steady_us());
  if (found == verdict::fits)
    formats_->heard(from, std::move(told));
  else if (found == verdict::outnumbered)
    parts_.fatal(other_cluster());
  else if (found == verdict::new_stranger)
    parts_.notice("node " + std::to_string(from) +
                  " holds the data of another cluster: nothing is taken from "
                  "it, and it takes nothing from this node");
}

void node::connected(raft::node_id with) {
  formats_->reconnected(with);
  for (auto& g : groups_)
    caf::anon_send(g->tenants, peer_connected{with});
  if (snapshots_)
    caf::anon_send(snapshots_, snapshot_link_renewed{with});
}

void node::disconnected(raft::node_id with) {
  questions_->lost(with);
  for (auto& g : groups_)
    caf::anon_send(g->tenants, peer_lost{with});
}

} // namespace queen::actors
