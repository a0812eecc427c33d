#include "actors/query/query_actor.hpp"

#include "actors/group/stored_queue.hpp"
#include "actors/query/long_read.hpp"
#include "actors/query/queries.hpp"

#include <caf/send.hpp>

#include <chrono>
#include <set>

namespace queen::actors {

namespace {

constexpr size_t rows_a_turn = 1024; // about a millisecond

class running_query {
public:
  running_query(query_actor::pointer self, context_ptr context,
                std::shared_ptr<const domain::command> what,
                domain::reply_to client)
    : self_(self), context_(std::move(context)), what_(std::move(what)),
      client_(std::move(client)) {}

  void start();
  void on_applied();
  void look_again(bool last);
  void read_on();

private:
  void read();
  void fetch(const domain::fetch& what);
  bool watch(const domain::fetch& what);
  void finish(domain::reply answer);

  query_actor::pointer self_;
  context_ptr context_;
  std::shared_ptr<const domain::command> what_;
  domain::reply_to client_;
  std::set<domain::queue_id> watched_;
  std::unique_ptr<queries::long_read> long_;
  bool done_ = false;
  bool confirmed_ = false; // this node led when the question was here
};

void running_query::finish(domain::reply answer) {
  done_ = true;
  // A node below that level could not read the reply.
  if (auto explained = std::get_if<domain::explain_reply>(&answer);
      explained && !context_->can_write(7))
    for (auto& partition : explained->partitions)
      partition.approximate = false;
  for (auto queue : watched_)
    context_->consumers->remove(queue, self_);
  client_(std::move(answer));
  self_->quit();
}

// Where another node may have taken over, what is read counts only if this one
// still led after it was asked.
void running_query::start() {
  if (!context_->clustered())
    return read();
  auto waiting = std::make_shared<in_flight>();
  waiting->listener = self_;
  self_->send(context_->raft,
              propose{context_->epoch, nullptr, std::move(waiting)});
}

void running_query::on_applied() {
  if (context_->clustered() && !confirmed_)
    read();
  else
    look_again(false);
}

void running_query::read() {
  confirmed_ = true;
  auto now = context_->now();
  auto bytes_max = context_->limits.answer_bytes_max;
  long_ = queries::long_read_of(*what_, now, bytes_max);
  if (long_)
    return read_on();
  auto& store = *context_->store;
  if (auto f = std::get_if<domain::fetch>(what_.get()))
    fetch(*f);
  else if (auto o = std::get_if<domain::fetch_offsets>(what_.get()))
    finish(queries::run(store, *o));
  else if (auto p = std::get_if<domain::peek_timer>(what_.get()))
    finish(queries::run(store, *p));
  else if (auto t = std::get_if<domain::list_timers>(what_.get()))
    finish(queries::run(store, *t, bytes_max));
  else
    finish(error{errc::internal, "not a read"});
}

void running_query::read_on() {
  auto rows = rows_a_turn;
  if (long_->go_on(*context_->store, rows))
    finish(long_->take());
  else
    self_->send(self_, queen::actors::read_on{});
}

void running_query::fetch(const domain::fetch& what) {
  // Registered first, read afterwards: see consumer_directory.
  if (what.max_wait_ms > 0 && !watch(what))
    return self_->quit(); // the next leader is asked
  look_again(what.max_wait_ms == 0);
  if (!done_)
    self_->delayed_send(self_, std::chrono::milliseconds(what.max_wait_ms),
                        wake{});
}

// Also one that does not exist yet: who listens is ended with the leadership.
bool running_query::watch(const domain::fetch& what) {
  bool led = true;
  for (auto& entry : what.entries) {
    auto queue = queue_named(*context_->store, what.tenant, entry.queue);
    if (watched_.insert(queue).second)
      led = context_->consumers->add(queue, self_) && led;
  }
  return led;
}

void running_query::look_again(bool last) {
  if (done_)
    return;
  auto& what = std::get<domain::fetch>(*what_);
  if (!last)
    watch(what); // a queue may have come, or another taken its name
  auto got =
    queries::run(*context_->store, what, context_->limits.answer_bytes_max);
  if (last || got.full || got.bytes >= what.min_bytes)
    finish(std::move(got.reply));
}

} // namespace

query_actor::behavior_type query(query_actor::pointer self, context_ptr context,
                                 std::shared_ptr<const domain::command> what,
                                 domain::reply_to client) {
  auto run = std::make_shared<running_query>(
    self, std::move(context), std::move(what), std::move(client));
  run->start();
  return {
    [run](const applied&) { run->on_applied(); },
    [run](const wake&) { run->look_again(true); },
    [run](const read_on&) { run->read_on(); },
  };
}

} // namespace queen::actors
