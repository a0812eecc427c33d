// The consumer group behind its actor: see consumer_group_actor.hpp. Pops and
// claims are in consumer_group_actor.cpp, the queue and the subscription in
// group_subscription.cpp.

#pragma once

#include "actors/consumer_group/consumer_group_actor.hpp"
#include "actors/consumer_group/granted_claim.hpp"
#include "actors/consumer_group/partition_progress.hpp"
#include "actors/group/look.hpp"

namespace queen::actors {

// The call id of the entry that stores the subscription.
inline constexpr call_id subscription_call = not_my_call - 1;
// Every message of a queue that comes to be while a pop waits for it is newer
// than this entry.
inline constexpr uint64_t before_all = 1;

struct open_pop {
  serve_pop what;
  bool gone = false; // the client
  domain::reply_to done;
  std::vector<granted_claim> granted;
};

class running_group : public callable {
public:
  running_group(consumer_group_actor::pointer self, context_ptr context,
                claim_router door, consumer_group_identity identity)
    : callable(
        context->lanes.of(lane_role::consumer_groups, context->group).calls,
        self),
      self_(self), context_(std::move(context)), door_(std::move(door)),
      me_(std::move(identity)), stored_(*context_->store, me_.group),
      queue_mode_(me_.group == domain::queue_mode_group) {}

  using callable::take;
  void take(serve_pop& pop) override {
    counted();
    serve(std::move(pop));
  }
  void take(claim_answer& answer) override { claimed(std::move(answer)); }
  void take(const applied& a) override { on_applied(a); }

  void start();
  void serve(serve_pop pop);
  void cancel(const cancel_pop& gone);
  void watch(const watch_queue& from);
  void queue_is(const queen::actors::queue_is& now);
  void queue_configured();
  void subscription_is(const queen::actors::subscription_is& news);
  void claimed(claim_answer answer);
  void planned(const planned_append& next);
  void on_applied(const applied& a);
  void wake(domain::time_us asked_at);
  void read_on();
  void passivate();
  void counted() { ++served_; }
  seen show(bool whole) const;
  void rest() {
    self_->send(door_, offer_passivation{context_->epoch, me_.key, served_});
  }

private:
  using pop_position = std::map<ticket_id, open_pop>::iterator;

  bool idle() const { return pops_.empty() && before_subscription_.empty(); }
  bool subscribed();
  void subscribe(const domain::pop& first);
  void store_subscription(std::shared_ptr<const in_flight> waiting);
  void unsubscribe();
  bool read_deleted_queue() const;
  void begin_again(uint64_t since);
  void queue_gone();
  void open(serve_pop pop);
  bool refuses(const serve_pop& pop) const;
  domain::pop_reply empty_reply(const domain::pop& to) const;
  void report(const partition_progress& one);
  void look_at(domain::partition_id id);
  void look_for(const std::string& partition);
  void found(const std::string& name, domain::partition_id id);
  void pump(write_pause_ptr pause = nullptr);
  void tell_whether_waiting(bool does);
  void tell_watchers();
  void claim_for(const start_claim& c, const write_pause_ptr& pause);
  void commit(ticket_id id);
  void take_back(pop_position which);
  void answer_nothing(const serve_pop& pop);
  void nothing(pop_position which);
  void deliver(ticket_id id);
  void give_back(const domain::uuid& lease, domain::reply_to done);
  void close(pop_position which);
  void arm();
  void register_queue();
  void note(const applied_entry& entry);

  consumer_group_actor::pointer self_;
  context_ptr context_;
  claim_router door_;
  consumer_group_identity me_;
  progress_reader stored_;
  bool queue_mode_;
  consumer_group_state state_;
  std::optional<domain::group_record> subscription_;
  bool subscribing_ = false; // the first pop waits until it is stored
  bool unstored_ = false;    // it goes into the log with the first batch
  bool waits_ = false;       // as the directory has it
  std::vector<serve_pop> before_subscription_;
  std::map<ticket_id, open_pop> pops_;
  std::map<domain::uuid, ticket_id> by_request_;
  std::vector<label_listener> watchers_;
  bool told_nothing_ = false; // to all of them
  ticket_id last_ticket_ = 0;
  domain::time_us former_until_ = 0; // see former_groups.hpp
  domain::time_us armed_at_ = 0;
  domain::time_us last_used_ = 0;
  uint64_t served_ = 0;
};

} // namespace queen::actors
