#include "actors/dead_letter/bulk_replay_actor.hpp"

#include "actors/dead_letter/dead_jobs.hpp"
#include "actors/dead_letter/inbox_conflict.hpp"
#include "actors/dead_letter/replay_order.hpp"
#include "actors/dead_letter/replay_transaction.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/dedup_marks.hpp"
#include "actors/protocol/events.hpp"
#include "actors/query/positions.hpp"

#include <caf/send.hpp>

#include <algorithm>
#include <deque>
#include <set>

namespace queen::actors {

using queries::dead_letter_search;

namespace {

constexpr size_t inflight_max = 64;
// No further replay starts while the payloads in flight have this size.
constexpr size_t inflight_bytes_max = 16 << 20;
// Dead letters not started by then are left for the next request.
constexpr domain::time_us replay_duration_max = 20'000'000;
// Outlasts any resend between nodes.
constexpr int64_t mark_retention_min_us = 600 * domain::second_us;

// Limit on the other groups that a dry run lists.
constexpr size_t named_groups_max = 1000;

/// A partition's dead letters are replayed one at a time to preserve their
/// order.
struct partition_replay {
  std::deque<queries::replay_order::located> remaining;
  domain::uuid request_id;  // of the transaction in flight
  size_t payload_bytes = 0; // of that transaction
};

class bulk_replay_impl {
public:
  bulk_replay_impl(dead_letter_actor::pointer self, context_ptr context,
                   tenant_group_handle tenant_group,
                   std::shared_ptr<const domain::command> command,
                   domain::reply_to client)
    : self_(self), context_(std::move(context)),
      tenant_group_(std::move(tenant_group)), command_(std::move(command)),
      options_(std::get<domain::replay_dead_letters>(*command_)),
      client_(std::move(client)), search_(options_), order_(options_.limit),
      deadline_(context_->now() + replay_duration_max),
      event_id_(context_->env->new_uuid()), started_at_(context_->now()) {}

  void search();
  void on_write_done(dead_letter_write_done& message);

private:
  /// One for each copy that an attempt of this request has pushed.
  dedup_marks copies() const {
    return {*context_->store, options_.tenant, options_.replay_id};
  }
  std::vector<queries::found_dead_letter> take_matches();
  bool is_still_selected(const domain::dead_letter_row& letter) const;
  result<void> check_replayable(const queries::found_dead_letter& letter) const;
  void list_other_groups();
  std::optional<request> push_next(size_t partition);
  std::optional<request> start_next_partition();
  void start_replays();
  void submit_all(std::vector<request> requests);
  bool may_continue() const;
  bool encrypts_error_texts() const;
  domain::kv_op event(const std::string& text) const;
  void finish();
  void send_reply();

  dead_letter_actor::pointer self_;
  context_ptr context_;
  tenant_group_handle tenant_group_;
  std::shared_ptr<const domain::command> command_;
  const domain::replay_dead_letters& options_;
  domain::reply_to client_;
  dead_letter_search search_;
  queries::replay_order order_;
  domain::time_us deadline_;
  std::set<std::string> letter_groups_; // at most two are needed
  std::vector<partition_replay> partitions_;
  size_t started_partitions_ = 0;
  std::deque<size_t> idle_partitions_; // started, with nothing in flight
  size_t inflight_bytes_ = 0;
  size_t moved_earlier_ = 0; // by other attempts of this request
  size_t inflight_ = 0;      // transactions
  std::optional<error> failure_;
  /// Why a match was left out. It does not hold up those of other groups.
  std::optional<error> undeliverable_;
  domain::replays_reply reply_;
  domain::uuid event_id_;
  domain::time_us started_at_;
  bool writing_event_ = false; // the final event write is in flight
};

std::vector<queries::found_dead_letter> bulk_replay_impl::take_matches() {
  auto letters = search_.take();
  const auto now = context_->now();
  if (options_.jobs_only)
    keep_dead_jobs(*context_->store, now, options_, letters);
  // The copy that an earlier attempt pushed may have failed again.
  std::erase_if(letters, [now, pushed = copies()](const auto& letter) {
    return !letter.row.replay_of.empty() &&
           pushed.contains(to_string(letter.row.message_id), now);
  });
  return letters;
}

// The partition's previous replay has been applied, so its copy is visible.
bool bulk_replay_impl::is_still_selected(
  const domain::dead_letter_row& letter) const {
  if (!options_.jobs_only)
    return true;
  const auto& store = *context_->store;
  const auto queue =
    queries::queue_named(store, options_.tenant, options_.queue);
  return queue && queries::is_current_failure(store, *queue, letter);
}

result<void> bulk_replay_impl::check_replayable(
  const queries::found_dead_letter& letter) const {
  if (options_.jobs_only && queries::is_inbox_conflict(letter.row.error))
    return error{errc::bad_request,
                 "job \"" + letter.row.partition_name +
                   "\" was not retried, because it is an inbox conflict and "
                   "could apply its SQL twice; if the database lacks its "
                   "effect, replay dead letter " +
                   to_string(letter.ref.id) + ", and otherwise delete it"};
  return queries::check_receiver(
    *context_->store, letter,
    {options_.tenant, options_.queue, {}, options_.own_group_only});
}

// A group is omitted if all the dead letters are its own.
void bulk_replay_impl::list_other_groups() {
  if (options_.own_group_only || letter_groups_.empty())
    return;
  auto queue =
    queries::queue_named(*context_->store, options_.tenant, options_.queue);
  if (!queue)
    return;
  for (auto& [group, subscription] : readers_of(*context_->store, *queue))
    if ((letter_groups_.size() > 1 || !letter_groups_.contains(group)) &&
        reply_.other_groups.size() < named_groups_max)
      reply_.other_groups.push_back(group);
}

void bulk_replay_impl::search() {
  const auto rows_max = context_->limits.slices.dead_letter_rows;
  size_t budget = rows_max;
  bool searched = search_.step(*context_->store, budget);
  failure_ = search_.failure();
  if (failure_)
    return send_reply();
  for (auto& letter : take_matches()) {
    ++reply_.matched;
    if (auto checked = check_replayable(letter))
      order_.add(letter);
    else if (!options_.dry_run)
      undeliverable_ = checked.reason();
    if (letter_groups_.size() < 2)
      letter_groups_.insert(letter.row.group);
  }
  if (searched && options_.dry_run) {
    list_other_groups();
    return send_reply();
  }
  if (!searched || !order_.step(*context_->store, rows_max))
    return self_->send(self_, continue_search{});
  // Counted after the search, because an earlier attempt may still be running.
  moved_earlier_ =
    std::min<size_t>(copies().count(context_->now()), options_.limit);
  for (auto& [name, letters] : order_.take(options_.limit - moved_earlier_))
    partitions_.push_back({std::move(letters), {}});
  start_replays();
}

void bulk_replay_impl::start_replays() {
  std::vector<request> requests;
  while (inflight_ + requests.size() < inflight_max &&
         inflight_bytes_ < inflight_bytes_max) {
    std::optional<request> next;
    for (; !next && !idle_partitions_.empty(); idle_partitions_.pop_front())
      next = push_next(idle_partitions_.front());
    if (!next)
      next = start_next_partition();
    if (!next)
      break;
    requests.push_back(std::move(*next));
  }
  submit_all(std::move(requests));
}

// Returns the first request of the next partition that has not been started.
std::optional<request> bulk_replay_impl::start_next_partition() {
  while (may_continue() && started_partitions_ < partitions_.size())
    if (auto first = push_next(started_partitions_++))
      return first;
  return std::nullopt;
}

bool bulk_replay_impl::may_continue() const {
  return !failure_ && context_->now() < deadline_;
}

// Returns nothing if the partition is done, a replay failed or time is up.
std::optional<request> bulk_replay_impl::push_next(size_t partition) {
  auto& replay = partitions_[partition];
  while (may_continue() && !replay.remaining.empty()) {
    const auto [ref, offset] = replay.remaining.front();
    replay.remaining.pop_front();
    auto letter = domain::read_row<domain::dead_letter_row>(
      *context_->store, domain::key::dead_letter(ref.queue, ref.id));
    if (!letter || !is_still_selected(*letter)) {
      --reply_.matched; // removed or superseded since the search
      continue;
    }
    letter->offset = offset;
    replay.payload_bytes = letter->payload.size();
    queries::replay_target target{options_.tenant, options_.queue,
                                  letter->partition_name,
                                  options_.own_group_only};
    replay.request_id = context_->env->new_uuid();
    auto transaction = queries::replay_transaction(
      *context_->store, {ref, options_.queue, std::move(*letter)}, target,
      replay.request_id);
    if (!transaction && transaction.reason().code == errc::bad_request) {
      undeliverable_ = transaction.reason();
      continue;
    }
    if (!transaction) {
      failure_ = transaction.reason();
      break;
    }
    transaction->principal = options_.principal;
    if (!options_.replay_id.nil())
      transaction->kv.push_back(copies().put(
        to_string(replay.request_id),
        static_cast<uint32_t>(std::max(context_->limits.idempotency_window_us,
                                       mark_retention_min_us) /
                              domain::second_us)));
    if (reply_.moved == 0)
      transaction->audit_event =
        std::make_shared<domain::kv_op>(event("dead letters replayed"));
    inflight_bytes_ += replay.payload_bytes;
    return request{
      std::make_shared<const domain::command>(std::move(*transaction)),
      reply_to_actor(self_, partition)};
  }
  return std::nullopt;
}

void bulk_replay_impl::submit_all(std::vector<request> requests) {
  inflight_ += requests.size();
  if (inflight_ == 0)
    return finish();
  if (requests.empty())
    return;
  submit out;
  out.epoch = context_->epoch;
  out.requests = std::move(requests);
  self_->send(tenant_group_, std::move(out));
}

bool bulk_replay_impl::encrypts_error_texts() const {
  return context_->level() >= feature::encrypted_texts &&
         context_->status->encryption.key_in(context_->epoch).has_value();
}

domain::kv_op bulk_replay_impl::event(const std::string& text) const {
  events::event out;
  out.at = started_at_;
  out.kind = "replayed";
  out.principal = options_.principal;
  out.queue = options_.queue;
  out.group = options_.group.value_or("");
  out.text = text;
  // Events are never encrypted, and a signature is part of an error text.
  if (options_.signature && !encrypts_error_texts())
    out.text += ": " + *options_.signature;
  return events::to_kv_op(out, event_id_);
}

void bulk_replay_impl::on_write_done(dead_letter_write_done& message) {
  if (writing_event_)
    return send_reply();
  auto reply = std::get_if<domain::transaction_reply>(&message.reply);
  if (queries::removed_concurrently(message.reply)) {
    --reply_.matched;
  } else if (!reply || reply->reason != domain::abort_reason::none) {
    auto failure = std::get_if<error>(&message.reply);
    failure_ = failure ? *failure
               : reply ? queries::replay_failure(*reply)
                       : error{errc::internal, "unexpected reply type"};
  } else if (queries::replayed_concurrently(
               *reply, partitions_[message.tag].request_id)) {
    --reply_.matched;
  } else if (!reply->pushes.empty()) {
    ++(reply->pushes[0].duplicate ? reply_.duplicate : reply_.moved);
    if (!reply->pushes[0].duplicate)
      context_->status->own_pushes.add(options_.tenant, options_.queue);
  }
  --inflight_;
  inflight_bytes_ -= partitions_[message.tag].payload_bytes;
  idle_partitions_.push_back(message.tag);
  start_replays();
}

// The first replay wrote the audit event; overwrite it with the final count.
void bulk_replay_impl::finish() {
  if (reply_.moved == 0)
    return send_reply();
  writing_event_ = true;
  domain::transaction transaction;
  transaction.kind = domain::request_kind::kv;
  transaction.request_id = context_->env->new_uuid();
  transaction.tenant = options_.tenant;
  transaction.kv.push_back(
    event(events::pluralize(reply_.moved, "dead letter") + " replayed"));
  submit out;
  out.epoch = context_->epoch;
  out.requests.push_back(
    {std::make_shared<const domain::command>(std::move(transaction)),
     reply_to_actor(self_)});
  self_->send(tenant_group_, std::move(out));
}

void bulk_replay_impl::send_reply() {
  reply_.remaining =
    reply_.matched - std::min(reply_.matched, reply_.moved + reply_.duplicate);
  reply_.matched += moved_earlier_;
  reply_.moved += moved_earlier_;
  if (failure_ && reply_.moved == 0)
    client_(*failure_);
  else if (undeliverable_ && reply_.moved + reply_.duplicate == 0)
    client_(*undeliverable_);
  else
    client_(reply_);
  self_->quit();
}

} // namespace

dead_letter_actor::behavior_type
bulk_replay_behavior(dead_letter_actor::pointer self, context_ptr context,
                     tenant_group_handle tenant_group,
                     std::shared_ptr<const domain::command> command,
                     domain::reply_to client) {
  auto impl = std::make_shared<bulk_replay_impl>(
    self, std::move(context), std::move(tenant_group), std::move(command),
    std::move(client));
  self->send(self, continue_search{});
  return {
    [impl](const continue_search&) { impl->search(); },
    [impl](dead_letter_write_done& message) { impl->on_write_done(message); },
  };
}

} // namespace queen::actors
