#include "actors/dead_letter/dead_letter_actor.hpp"

#include "actors/dead_letter/replay_transaction.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/domain/rows.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"
#include "actors/protocol/resend_record.hpp"
#include "actors/query/queries.hpp"

#include <caf/send.hpp>

#include <algorithm>

namespace queen::actors {

using queries::dead_letter_search;
using queries::found_dead_letter;

namespace {

constexpr size_t purge_batch_size = 1000;

/// A job that moves to another job queue gets a new name there and keeps only
/// the partition that its producer named.
std::string default_target_partition(const persistence::store& store,
                                     const domain::uuid& tenant,
                                     const found_dead_letter& letter,
                                     const std::string& target_queue) {
  const auto has_jobs = [&](const std::string& name) {
    const auto queue = domain::read_row<domain::queue_record>(
      store, domain::key::queue(tenant, name));
    return queue && queue->options.unordered;
  };
  const auto& row = letter.row;
  const auto& name = row.partition_name;
  // The message of a timer has no offset, and still has that partition.
  if (!row.offset || target_queue == letter.queue || !has_jobs(letter.queue) ||
      !has_jobs(target_queue))
    return name;
  auto suffix = domain::job_partition({}, row.transaction_id);
  if (!name.ends_with(suffix) && !row.replay_of.empty()) {
    const auto origin = domain::decode_replay_origin(row.replay_of);
    if (!origin)
      throw persistence::read_failure{origin.reason()};
    suffix = domain::job_partition({}, origin->transaction_id);
  }
  // Any other id is that of an earlier copy, which has no slash.
  return name.substr(0, name.ends_with(suffix) ? name.size() - suffix.size()
                                               : name.rfind('/'));
}

class dead_letter_reply_port : public domain::reply_port {
public:
  explicit dead_letter_reply_port(dead_letter_actor actor)
    : actor_(std::move(actor)) {}
  void deliver(uint64_t tag, domain::reply reply) override {
    caf::anon_send(actor_, dead_letter_write_done{std::move(reply), tag});
  }

private:
  dead_letter_actor actor_;
};

class dead_letter_impl {
public:
  dead_letter_impl(dead_letter_actor::pointer self, context_ptr context,
                   tenant_group_handle tenant_group, request received)
    : self_(self), context_(std::move(context)),
      tenant_group_(std::move(tenant_group)), record_(context_, received),
      command_(std::move(received.command)),
      client_(std::move(received.client)),
      replay_(std::get_if<domain::replay_dead_letter>(command_.get())),
      search_(replay_
                ? dead_letter_search{*replay_}
                : dead_letter_search{std::get<domain::remove_dead_letters>(
                    *command_)}),
      event_id_(context_->env->new_uuid()), started_at_(context_->now()) {}

  void search();
  void on_write_done(dead_letter_write_done& message);

private:
  void report_earlier_replay(domain::replay_reply reply);
  void replay(found_dead_letter letter);
  void remove(std::vector<found_dead_letter> letters);
  void remove_remaining();
  events::event event_for(const found_dead_letter& letter) const;
  void confirm_leadership();
  void write(domain::transaction transaction);
  void finish(domain::reply reply);

  dead_letter_actor::pointer self_;
  context_ptr context_;
  tenant_group_handle tenant_group_;
  resend_record record_;
  std::shared_ptr<const domain::command> command_;
  domain::reply_to client_;
  const domain::replay_dead_letter* replay_;
  dead_letter_search search_;
  bool started_ = false;
  bool search_done_ = false;
  bool confirming_ = false;
  std::optional<found_dead_letter> newest_;
  domain::replay_reply replayed_;
  uint64_t removed_ = 0;
  std::vector<found_dead_letter> removing_;
  domain::uuid event_id_;
  domain::time_us started_at_;
};

events::event
dead_letter_impl::event_for(const found_dead_letter& letter) const {
  events::event out;
  out.at = started_at_;
  out.kind = replay_ ? "replayed" : "purged";
  out.principal =
    replay_ ? replay_->principal
            : std::get<domain::remove_dead_letters>(*command_).principal;
  out.queue = letter.queue;
  return out;
}

// The copy's offset is known only to the stored result of the transaction.
void dead_letter_impl::report_earlier_replay(domain::replay_reply reply) {
  auto stored = queries::find_stored_result(
    *context_->store, context_->now(), reply.id, queries::replay_fingerprint);
  if (!stored)
    return finish(error{errc::timeout, "the result of the replay has expired"});
  const auto* outcome = std::get_if<domain::transaction_reply>(&*stored);
  if (!outcome)
    return finish(std::move(*stored));
  reply.outcome = domain::replay_reply::result::moved;
  reply.pushed = outcome->pushes.at(0);
  finish(std::move(reply));
}

void dead_letter_impl::search() {
  if (!std::exchange(started_, true))
    if (const auto earlier = record_.find(resend_record::stage::partial)) {
      if (replay_)
        return report_earlier_replay(std::get<domain::replay_reply>(*earlier));
      removed_ = std::get<domain::count_reply>(*earlier).count;
    }
  size_t budget = context_->limits.slices.dead_letter_rows;
  search_done_ = search_.step(*context_->store, budget);
  if (replay_)
    for (auto& letter : search_.take())
      if (!newest_ || letter.row.failed_at > newest_->row.failed_at)
        newest_ = std::move(letter);
  if (!search_done_ && search_.found() < purge_batch_size)
    return self_->send(self_, continue_search{});
  if (!replay_)
    return remove(search_.take());
  if (!newest_)
    return confirm_leadership();
  replay(std::move(*newest_));
}

// A replay is an ordinary push: if the copy is a duplicate, the dead letter
// stays. Concurrent replays of one dead letter are serialized.
void dead_letter_impl::replay(found_dead_letter letter) {
  auto& row = letter.row;
  replayed_.id = letter.ref.id;
  replayed_.queue = replay_->to_queue.value_or(letter.queue);
  replayed_.partition = replay_->to_partition.value_or(default_target_partition(
    *context_->store, replay_->tenant, letter, replayed_.queue));
  replayed_.group = row.group;
  replayed_.transaction_id =
    row.transaction_id.empty() ? to_string(row.message_id) : row.transaction_id;
  auto event = event_for(letter);
  event.group = row.group;
  event.text = "dead letter " + replayed_.transaction_id + " replayed";
  const bool own_group_only =
    replay_->own_group_only ||
    (replay_->own_group_unless_moved && replayed_.queue == letter.queue);
  const queries::replay_target target{replay_->tenant, replayed_.queue,
                                      replayed_.partition, own_group_only};
  row.offset = queries::offset_of_message(*context_->store, letter);
  replayed_.partition =
    queries::partition_of_copy(*context_->store, letter, target);
  auto transaction = queries::replay_transaction(
    *context_->store, std::move(letter), target, replay_->request_id);
  if (!transaction)
    return finish(transaction.reason());
  transaction->principal = event.principal;
  transaction->audit_event =
    std::make_shared<domain::kv_op>(events::to_kv_op(event, event_id_));
  record_.add_to(transaction->kv, resend_record::stage::partial, replayed_);
  write(std::move(*transaction));
}

void dead_letter_impl::remove_remaining() {
  std::erase_if(removing_, [this](const auto& letter) {
    return !context_->store->get(
      domain::key::dead_letter(letter.ref.queue, letter.ref.id));
  });
  if (removing_.empty() && !search_done_)
    search();
  else
    remove(std::exchange(removing_, {}));
}

void dead_letter_impl::remove(std::vector<found_dead_letter> letters) {
  if (letters.empty())
    return confirm_leadership();
  removing_ = std::move(letters);
  domain::transaction transaction;
  transaction.kind = domain::request_kind::push;
  transaction.request_id = context_->env->new_uuid();
  for (auto& letter : removing_)
    transaction.removed.push_back(letter.ref);
  // Every batch overwrites the same event with the running total.
  auto event = event_for(removing_.front());
  event.text =
    events::pluralize(removed_ + removing_.size(), "dead letter") + " removed";
  transaction.principal = event.principal;
  transaction.audit_event =
    std::make_shared<domain::kv_op>(events::to_kv_op(event, event_id_));
  record_.add_to(transaction.kv,
                 search_done_ ? resend_record::stage::complete
                              : resend_record::stage::partial,
                 domain::count_reply{true, removed_ + removing_.size()});
  write(std::move(transaction));
}

// Before reporting that nothing is left, an empty transaction confirms that
// this node is still the leader. A newer leader may have more dead letters.
void dead_letter_impl::confirm_leadership() {
  confirming_ = true;
  domain::transaction transaction;
  transaction.kind = domain::request_kind::push;
  transaction.request_id = context_->env->new_uuid();
  write(std::move(transaction));
}

void dead_letter_impl::write(domain::transaction transaction) {
  transaction.tenant =
    replay_ ? replay_->tenant
            : std::get<domain::remove_dead_letters>(*command_).tenant;
  submit out;
  out.epoch = context_->epoch;
  out.requests.push_back(
    {std::make_shared<const domain::command>(std::move(transaction)),
     reply_to_actor(self_)});
  self_->send(tenant_group_, std::move(out));
}

void dead_letter_impl::on_write_done(dead_letter_write_done& message) {
  if (queries::removed_concurrently(message.reply))
    return replay_ ? finish(domain::replay_reply{}) : remove_remaining();
  auto outcome = std::get_if<domain::transaction_reply>(&message.reply);
  if (!outcome)
    return finish(std::move(message.reply));
  if (outcome->reason != domain::abort_reason::none)
    return finish(queries::replay_failure(*outcome));
  if (replay_ && (confirming_ || queries::replayed_concurrently(
                                   *outcome, replay_->request_id)))
    return finish(domain::replay_reply{});
  if (confirming_)
    return finish(domain::count_reply{removed_ > 0, removed_});
  if (replay_) {
    using result = domain::replay_reply::result;
    replayed_.pushed = outcome->pushes.at(0);
    replayed_.outcome =
      replayed_.pushed.duplicate ? result::duplicate : result::moved;
    if (!replayed_.pushed.duplicate)
      context_->status->own_pushes.add(replay_->tenant, replayed_.queue);
    return finish(std::move(replayed_));
  }
  removed_ += std::exchange(removing_, {}).size();
  if (search_done_)
    finish(domain::count_reply{true, removed_});
  else
    search();
}

void dead_letter_impl::finish(domain::reply reply) {
  client_(std::move(reply));
  self_->quit();
}

} // namespace

domain::reply_to reply_to_actor(dead_letter_actor actor, uint64_t tag) {
  return {std::make_shared<dead_letter_reply_port>(std::move(actor)), tag};
}

dead_letter_actor::behavior_type
dead_letter_behavior(dead_letter_actor::pointer self, context_ptr context,
                     tenant_group_handle tenant_group, request received) {
  auto impl = std::make_shared<dead_letter_impl>(
    self, std::move(context), std::move(tenant_group), std::move(received));
  self->send(self, continue_search{});
  return {
    [impl](const continue_search&) { impl->search(); },
    [impl](dead_letter_write_done& message) { impl->on_write_done(message); },
  };
}

} // namespace queen::actors
