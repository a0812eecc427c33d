#include "actors/query/replays_actor.hpp"

#include "actors/domain/replay_origin.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/group/events.hpp"
#include "actors/query/letter_copy.hpp"
#include "actors/query/letter_order.hpp"
#include "actors/query/positions.hpp"

#include <caf/send.hpp>

#include <algorithm>
#include <deque>
#include <set>

namespace queen::actors {

using queries::letter_search;

namespace {

constexpr size_t rows_a_turn = 1024; // about a millisecond
constexpr size_t calls_at_once = 64;
// What has not begun by then is left to the next call.
constexpr domain::time_us time_max = 20'000'000;

// Of the other groups that a dry run names.
constexpr size_t named_groups_max = 1000;

/// The letters of one partition go one after the other, to keep their order.
struct partition_replay {
  std::deque<domain::dead_letter_ref> left;
  domain::uuid request_id; // of the call that is under way
};

class running_replays {
public:
  running_replays(letters_actor::pointer self, context_ptr context,
                  group_door door, std::shared_ptr<const domain::command> what,
                  domain::reply_to client)
    : self_(self), context_(std::move(context)), door_(std::move(door)),
      command_(std::move(what)),
      what_(std::get<domain::replay_dead_letters>(*command_)),
      client_(std::move(client)), search_(what_), order_(what_.limit),
      until_(context_->now() + time_max), event_id_(context_->env->new_uuid()),
      begun_at_(context_->now()) {}

  void search();
  void written(letters_written& news);

private:
  void name_other_groups();
  std::optional<request> push_next(size_t partition);
  std::optional<request> push_waiting();
  void push(std::vector<request> some);
  bool goes_on() const;
  domain::kv_op event(const std::string& text) const;
  void finish();
  void answer();

  letters_actor::pointer self_;
  context_ptr context_;
  group_door door_;
  std::shared_ptr<const domain::command> command_;
  const domain::replay_dead_letters& what_;
  domain::reply_to client_;
  letter_search search_;
  queries::letter_order order_;
  domain::time_us until_;
  std::set<std::string> letter_groups_; // two at most, which tells enough
  std::vector<partition_replay> partitions_;
  size_t begun_ = 0; // of the partitions
  size_t open_ = 0;  // calls
  std::optional<error> failure_;
  domain::replays_reply done_;
  domain::uuid event_id_;
  domain::time_us begun_at_;
  bool counted_ = false; // the event is to say how many they were
};

// A group is left out if all the letters are its own.
void running_replays::name_other_groups() {
  if (what_.own_group_only || letter_groups_.empty() ||
      (context_->clustered() &&
       !context_->can_write(domain::replay_origin_level)))
    return;
  auto queue = browse::queue_named(*context_->store, what_.tenant, what_.queue);
  if (!queue)
    return;
  for (auto& [group, subscription] :
       browse::groups_of(*context_->store, *queue))
    if ((letter_groups_.size() > 1 || !letter_groups_.contains(group)) &&
        done_.other_groups.size() < named_groups_max)
      done_.other_groups.push_back(group);
}

void running_replays::search() {
  size_t rows = rows_a_turn;
  bool searched = search_.go_on(*context_->store, rows);
  failure_ = search_.failure();
  if (failure_)
    return answer();
  for (auto& one : search_.take()) {
    ++done_.matched;
    order_.add(one);
    if (letter_groups_.size() < 2)
      letter_groups_.insert(one.row.group);
  }
  if (searched && what_.dry_run) {
    name_other_groups();
    return answer();
  }
  if (!searched || !order_.go_on(*context_->store, rows_a_turn))
    return self_->send(self_, search_on{});
  for (auto& [name, letters] : order_.take())
    partitions_.push_back({std::move(letters), {}});
  std::vector<request> first;
  while (first.size() < calls_at_once) {
    auto next = push_waiting();
    if (!next)
      break;
    first.push_back(std::move(*next));
  }
  push(std::move(first));
}

// The first letter of the next partition that none has been pushed of.
std::optional<request> running_replays::push_waiting() {
  while (goes_on() && begun_ < partitions_.size())
    if (auto first = push_next(begun_++))
      return first;
  return std::nullopt;
}

bool running_replays::goes_on() const {
  return !failure_ && context_->now() < until_;
}

// None: there is nothing left of the partition, or no time.
std::optional<request> running_replays::push_next(size_t partition) {
  auto& replay = partitions_[partition];
  while (goes_on() && !replay.left.empty()) {
    auto which = replay.left.front();
    replay.left.pop_front();
    auto letter = domain::read_row<domain::dead_letter_row>(
      *context_->store, domain::key::dead_letter(which.queue, which.id));
    if (!letter) {
      --done_.matched; // somebody else was faster
      continue;
    }
    queries::replay_target target{
      what_.tenant, what_.queue, letter->partition_name, what_.own_group_only,
      context_->can_write(domain::replay_origin_level)};
    replay.request_id = context_->env->new_uuid();
    auto call = queries::replay_call(*context_->store,
                                     {which, what_.queue, std::move(*letter)},
                                     target, replay.request_id);
    if (!call) {
      failure_ = call.reason();
      break;
    }
    if (done_.moved == 0)
      call->kv.push_back(event("dead letters replayed"));
    return request{std::make_shared<const domain::command>(std::move(*call)),
                   answers_to(self_, partition)};
  }
  return std::nullopt;
}

void running_replays::push(std::vector<request> some) {
  open_ += some.size();
  if (open_ == 0)
    return finish();
  if (some.empty())
    return;
  submit out;
  out.epoch = context_->epoch;
  out.requests = std::move(some);
  self_->send(door_, std::move(out));
}

domain::kv_op running_replays::event(const std::string& text) const {
  events::event out;
  out.at = begun_at_;
  out.kind = "replayed";
  out.who = what_.who;
  out.queue = what_.queue;
  out.group = what_.group.value_or("");
  out.text = text;
  if (what_.signature)
    out.text += ": " + *what_.signature;
  return events::operation(out, event_id_);
}

void running_replays::written(letters_written& news) {
  if (counted_)
    return answer();
  auto reply = std::get_if<domain::transaction_reply>(&news.answer);
  if (!reply || reply->reason != domain::refusal::none) {
    auto why = std::get_if<error>(&news.answer);
    failure_ = why ? *why : error{errc::bad_request, reply ? reply->error : ""};
  } else if (queries::moved_by_another(*reply,
                                       partitions_[news.about].request_id)) {
    --done_.matched;
  } else if (!reply->pushes.empty()) {
    ++(reply->pushes[0].duplicate ? done_.duplicate : done_.moved);
  }
  --open_;
  std::vector<request> next;
  if (auto same = push_next(news.about))
    next.push_back(std::move(*same));
  else if (auto other = push_waiting())
    next.push_back(std::move(*other));
  push(std::move(next));
}

// The event came with the first letter, and gets its number with the last.
void running_replays::finish() {
  if (done_.moved == 0)
    return answer();
  counted_ = true;
  domain::transaction call;
  call.kind = domain::call_kind::kv;
  call.request_id = context_->env->new_uuid();
  call.tenant = what_.tenant;
  call.kv.push_back(
    event(events::counted(done_.moved, "dead letter") + " replayed"));
  submit out;
  out.epoch = context_->epoch;
  out.requests.push_back(
    {std::make_shared<const domain::command>(std::move(call)),
     answers_to(self_)});
  self_->send(door_, std::move(out));
}

void running_replays::answer() {
  done_.remaining =
    done_.matched - std::min(done_.matched, done_.moved + done_.duplicate);
  if (failure_ && done_.moved == 0)
    client_(*failure_);
  else
    client_(done_);
  self_->quit();
}

} // namespace

letters_actor::behavior_type
replays(letters_actor::pointer self, context_ptr context, group_door door,
        std::shared_ptr<const domain::command> what, domain::reply_to client) {
  auto run =
    std::make_shared<running_replays>(self, std::move(context), std::move(door),
                                      std::move(what), std::move(client));
  self->send(self, search_on{});
  return {
    [run](const search_on&) { run->search(); },
    [run](letters_written& news) { run->written(news); },
  };
}

} // namespace queen::actors
