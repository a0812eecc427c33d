#include "actors/query/query_actor.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/stored_queue.hpp"
#include "actors/query/jobs.hpp"
#include "actors/query/long_read.hpp"
#include "actors/query/queries.hpp"

#include <caf/send.hpp>

#include <chrono>
#include <set>

namespace queen::actors {

namespace {

constexpr size_t rows_per_step = 1024; // about a millisecond

class query_impl {
public:
  query_impl(query_actor::pointer self, context_ptr context,
             std::shared_ptr<const domain::command> command,
             domain::reply_to client)
    : self_(self), context_(std::move(context)), command_(std::move(command)),
      client_(std::move(client)) {}

  void start();
  void on_applied();
  void poll_fetch(bool final_attempt);
  void step();
  void cancel();

private:
  void read();
  void fetch(const domain::fetch& command);
  bool watch(const domain::fetch& command);
  bool add_watch(const append_watch& event);
  void finish(domain::reply reply);

  query_actor::pointer self_;
  context_ptr context_;
  std::shared_ptr<const domain::command> command_;
  domain::reply_to client_;
  std::set<append_watch> watched_;
  std::unique_ptr<queries::long_read> long_read_;
  bool done_ = false;
  bool confirmed_ = false; // leadership was confirmed after the request arrived
};

void query_impl::finish(domain::reply reply) {
  done_ = true;
  for (auto& event : watched_)
    context_->consumers->fetches().remove(event, self_);
  client_(std::move(reply));
  self_->quit();
}

// In a cluster another node may have taken over, so read only after a read
// barrier.
void query_impl::start() {
  if (!context_->clustered())
    return read();
  auto waiting = std::make_shared<in_flight>();
  waiting->listener = self_;
  self_->send(context_->raft,
              read_barrier{context_->epoch, std::move(waiting)});
}

void query_impl::on_applied() {
  if (context_->clustered() && !confirmed_)
    read();
  else
    poll_fetch(false);
}

void query_impl::read() {
  confirmed_ = true;
  auto now = context_->now();
  auto reply_bytes_max = context_->limits.reply_bytes_max;
  long_read_ = queries::make_long_read(*command_, now, reply_bytes_max);
  if (long_read_)
    return step();
  auto& store = *context_->store;
  if (auto fetch_command = std::get_if<domain::fetch>(command_.get()))
    fetch(*fetch_command);
  else if (auto offsets = std::get_if<domain::fetch_offsets>(command_.get()))
    finish(queries::run(store, *offsets));
  else if (auto job = std::get_if<domain::find_job>(command_.get()))
    finish(queries::run(store, now, *job));
  else if (auto peek = std::get_if<domain::peek_timer>(command_.get()))
    finish(queries::run(store, *peek));
  else if (auto timers = std::get_if<domain::list_timers>(command_.get()))
    finish(queries::run(store, *timers, reply_bytes_max));
  else
    finish(error{errc::internal, "not a read"});
}

void query_impl::step() {
  auto budget = rows_per_step;
  if (long_read_->step(*context_->store, budget))
    finish(long_read_->take());
  else
    self_->send(self_, queen::actors::continue_read{});
}

void query_impl::cancel() {
  finish(error{errc::timeout, "the read was cancelled"});
}

void query_impl::fetch(const domain::fetch& command) {
  // Register before reading, so that no append is missed.
  if (command.max_wait_ms > 0 && !watch(command))
    return self_->quit(); // the request is retried on the next leader
  poll_fetch(command.max_wait_ms == 0);
  if (!done_)
    self_->delayed_send(self_, std::chrono::milliseconds(command.max_wait_ms),
                        wake{});
}

// Each name is watched before it is resolved, so that a queue or partition that
// is created in between wakes the fetch. Returns false if this node is no
// longer the leader.
bool query_impl::watch(const domain::fetch& command) {
  auto& store = *context_->store;
  for (auto& entry : command.entries) {
    if (!add_watch(append_watch::for_queue(command.tenant, entry.queue)))
      return false;
    auto queue = find_queue_id(store, command.tenant, entry.queue);
    if (queue == 0)
      continue;
    if (!add_watch(append_watch::for_new_partition(queue, entry.partition)))
      return false;
    auto partition = domain::read_row<uint64_t>(
      store, domain::key::partition_by_name(queue, entry.partition));
    if (partition && !add_watch(append_watch::for_appends(*partition)))
      return false;
  }
  return true;
}

bool query_impl::add_watch(const append_watch& event) {
  return !watched_.insert(event).second ||
         context_->consumers->fetches().add(event, self_);
}

void query_impl::poll_fetch(bool final_attempt) {
  if (done_)
    return;
  auto& command = std::get<domain::fetch>(*command_);
  if (!final_attempt)
    watch(command); // a queue may have been created or replaced
  auto records =
    queries::run(*context_->store, command, context_->limits.reply_bytes_max);
  if (final_attempt || records.full || records.bytes >= command.min_bytes)
    finish(std::move(records.reply));
}

} // namespace

query_actor::behavior_type query(query_actor::pointer self, context_ptr context,
                                 std::shared_ptr<const domain::command> command,
                                 domain::reply_to client) {
  auto impl = std::make_shared<query_impl>(
    self, std::move(context), std::move(command), std::move(client));
  impl->start();
  return {
    [impl](const applied&) { impl->on_applied(); },
    [impl](const wake&) { impl->poll_fetch(true); },
    [impl](const continue_read&) { impl->step(); },
    [impl](const cancel_query&) { impl->cancel(); },
  };
}

} // namespace queen::actors
