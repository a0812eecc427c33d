#include "actors/query/letters_actor.hpp"

#include "actors/domain/replay_origin.hpp"
#include "actors/group/events.hpp"
#include "actors/query/letter_copy.hpp"

#include <caf/send.hpp>

#include <algorithm>

namespace queen::actors {

using queries::found_letter;
using queries::letter_search;

namespace {

constexpr size_t rows_a_turn = 1024; // about a millisecond
constexpr size_t letters_an_entry = 1000;

class letters_port : public domain::reply_port {
public:
  explicit letters_port(letters_actor who) : who_(std::move(who)) {}
  void deliver(uint64_t about, domain::reply answer) override {
    caf::anon_send(who_, letters_written{std::move(answer), about});
  }

private:
  letters_actor who_;
};

class running_letters {
public:
  running_letters(letters_actor::pointer self, context_ptr context,
                  group_door door, std::shared_ptr<const domain::command> what,
                  domain::reply_to client)
    : self_(self), context_(std::move(context)), door_(std::move(door)),
      what_(std::move(what)), client_(std::move(client)),
      replay_(std::get_if<domain::replay_dead_letter>(what_.get())),
      search_(replay_
                ? letter_search{*replay_}
                : letter_search{std::get<domain::remove_dead_letters>(*what_)}),
      event_id_(context_->env->new_uuid()), begun_(context_->now()) {}

  void search();
  void written(letters_written& news);

private:
  void replay(found_letter letter);
  void remove(const std::vector<found_letter>& some);
  events::event about(const found_letter& letter) const;
  void find_nothing();
  void write(domain::transaction call);
  void finish(domain::reply answer);

  letters_actor::pointer self_;
  context_ptr context_;
  group_door door_;
  std::shared_ptr<const domain::command> what_;
  domain::reply_to client_;
  const domain::replay_dead_letter* replay_;
  letter_search search_;
  bool searched_ = false; // all
  bool finds_nothing_ = false;
  std::optional<found_letter> newest_;
  domain::replay_reply replayed_;
  uint64_t removed_ = 0, removing_ = 0;
  domain::uuid event_id_;
  domain::time_us begun_;
};

events::event running_letters::about(const found_letter& letter) const {
  events::event out;
  out.at = begun_;
  out.kind = replay_ ? "replayed" : "purged";
  out.who =
    replay_ ? replay_->who : std::get<domain::remove_dead_letters>(*what_).who;
  out.queue = letter.queue;
  return out;
}

void running_letters::search() {
  size_t rows = rows_a_turn;
  searched_ = search_.go_on(*context_->store, rows);
  if (replay_)
    for (auto& one : search_.take())
      if (!newest_ || one.row.failed_at > newest_->row.failed_at)
        newest_ = std::move(one);
  if (!searched_ && search_.found() < letters_an_entry)
    return self_->send(self_, search_on{});
  if (!replay_)
    return remove(search_.take());
  if (!newest_)
    return find_nothing();
  replay(std::move(*newest_));
}

// A push like any other: a copy that is there already leaves the letter alone.
// While one replay of a letter is under way another one waits for it.
void running_letters::replay(found_letter letter) {
  auto& row = letter.row;
  replayed_.id = letter.which.id;
  replayed_.queue = replay_->to_queue.value_or(letter.queue);
  replayed_.partition = replay_->to_partition.value_or(row.partition_name);
  replayed_.group = row.group;
  replayed_.transaction_id =
    row.transaction_id.empty() ? to_string(row.message_id) : row.transaction_id;
  auto event = about(letter);
  event.group = row.group;
  event.text = "dead letter " + replayed_.transaction_id + " replayed";
  auto call = queries::replay_call(
    *context_->store, std::move(letter),
    {replay_->tenant, replayed_.queue, replayed_.partition,
     replay_->own_group_only, context_->can_write(domain::replay_origin_level)},
    replay_->request_id);
  if (!call)
    return finish(call.reason());
  call->kv.push_back(events::operation(event, event_id_));
  write(std::move(*call));
}

void running_letters::remove(const std::vector<found_letter>& some) {
  if (some.empty())
    return find_nothing();
  removing_ = some.size();
  domain::transaction call;
  call.kind = domain::call_kind::push;
  call.request_id = context_->env->new_uuid();
  for (auto& one : some)
    call.removed.push_back(one.which);
  // One event, whose number grows with each part.
  auto event = about(some.front());
  event.text =
    events::counted(removed_ + removing_, "dead letter") + " removed";
  call.kv.push_back(events::operation(event, event_id_));
  write(std::move(call));
}

// A call that changes nothing says whether this node still leads: the next
// leader may know of more.
void running_letters::find_nothing() {
  finds_nothing_ = true;
  domain::transaction call;
  call.kind = domain::call_kind::push;
  call.request_id = context_->env->new_uuid();
  write(std::move(call));
}

void running_letters::write(domain::transaction call) {
  call.tenant = replay_ ? replay_->tenant
                        : std::get<domain::remove_dead_letters>(*what_).tenant;
  submit out;
  out.epoch = context_->epoch;
  out.requests.push_back(
    {std::make_shared<const domain::command>(std::move(call)),
     answers_to(self_)});
  self_->send(door_, std::move(out));
}

void running_letters::written(letters_written& news) {
  auto done = std::get_if<domain::transaction_reply>(&news.answer);
  if (!done)
    return finish(std::move(news.answer));
  if (done->reason != domain::refusal::none)
    return finish(error{errc::bad_request, done->error});
  if (replay_ &&
      (finds_nothing_ || queries::moved_by_another(*done, replay_->request_id)))
    return finish(domain::replay_reply{});
  if (finds_nothing_)
    return finish(domain::count_reply{removed_ > 0, removed_});
  if (replay_) {
    using result = domain::replay_reply::result;
    replayed_.pushed = done->pushes.at(0);
    replayed_.what =
      replayed_.pushed.duplicate ? result::duplicate : result::moved;
    return finish(std::move(replayed_));
  }
  removed_ += removing_;
  if (searched_)
    finish(domain::count_reply{true, removed_});
  else
    search();
}

void running_letters::finish(domain::reply answer) {
  client_(std::move(answer));
  self_->quit();
}

} // namespace

domain::reply_to answers_to(letters_actor who, uint64_t about) {
  return {std::make_shared<letters_port>(std::move(who)), about};
}

letters_actor::behavior_type
letters(letters_actor::pointer self, context_ptr context, group_door door,
        std::shared_ptr<const domain::command> what, domain::reply_to client) {
  auto run =
    std::make_shared<running_letters>(self, std::move(context), std::move(door),
                                      std::move(what), std::move(client));
  self->send(self, search_on{});
  return {
    [run](const search_on&) { run->search(); },
    [run](letters_written& news) { run->written(news); },
  };
}

} // namespace queen::actors
