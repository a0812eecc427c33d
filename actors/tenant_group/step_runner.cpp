#include "actors/tenant_group/step_runner.hpp"

#include "actors/domain/operations.hpp"
#include "actors/query/queries.hpp"
#include "actors/tenant_group/fenced_reply.hpp"
#include "actors/tenant_group/reply_hooks.hpp"
#include "actors/tenant_group/step_results.hpp"
#include "actors/transaction/step_reply_budget.hpp"

namespace queen::actors {

class step_runner::batch : public sliced_task,
                           public std::enable_shared_from_this<batch> {
public:
  batch(step_runner& runner,
        std::shared_ptr<const domain::commit_steps> command,
        std::shared_ptr<step_results> results, bool is_retry)
    : runner_(runner), parts_(runner.parts_), command_(std::move(command)),
      results_(std::move(results)), is_retry_(is_retry),
      replay_budget_(parts_.context->limits) {
    if (is_retry_)
      decided_before_ = count_decided_steps();
  }

  bool run_slice() override {
    const auto slice_end = next_ + parts_.context->limits.slices.steps;
    for (; next_ < command_->steps.size(); ++next_) {
      if (next_ == slice_end)
        return false;
      if (!planning_ && !begin_step())
        return true; // resubmitted when the step's key is free
      if (!planning_)
        continue;
      if (!parts_.planner.plan_slice(*planning_))
        return false;
      parts_.launcher.launch_in_series(planning_->take_draft(), coordinator_);
      planning_.reset();
    }
    end();
    return true;
  }

private:
  std::optional<domain::reply>
  find_stored(const domain::transaction& step) const {
    return queries::find_stored_result(*parts_.context->store,
                                       parts_.context->now(), step.log_id(),
                                       step.fingerprint);
  }

  /// The length of the prefix that ends with the last step which an earlier
  /// attempt of this request committed.
  size_t count_decided_steps() const {
    for (auto count = command_->steps.size(); count > 0; --count) {
      auto& step = command_->steps[count - 1].body;
      auto stored = find_stored(step);
      auto reply =
        stored ? std::get_if<domain::transaction_reply>(&*stored) : nullptr;
      if (reply &&
          (step.key_id.nil() || reply->first_request_id == step.request_id))
        return count;
    }
    return 0;
  }

  /// The result of a step that is not to run.
  std::optional<domain::reply>
  result_without_running(const domain::step& step) {
    if (refusal_)
      return *refusal_;
    if (!step.rejection.empty()) {
      domain::transaction_reply aborted;
      aborted.reason = domain::abort_reason::name_too_long;
      aborted.error = step.rejection;
      aborted.failed_index = step.rejected_index;
      return aborted;
    }
    if (is_retry_ || !step.body.key_id.nil())
      if (auto stored = find_stored(step.body)) {
        auto reply = std::get_if<domain::transaction_reply>(&*stored);
        if (reply && !replay_budget_.take(value_bytes(reply->kv)))
          return step_reply_budget::exceeded();
        return stored;
      }
    // Running it now would order it after later steps.
    if (next_ < decided_before_)
      return error{errc::overloaded,
                   "the step wrote nothing, and its result was lost in a "
                   "leader change; send it again"};
    const bool storage_full =
      command_->storage_full ||
      parts_.context->status->storage_full.load(std::memory_order_relaxed);
    if (storage_full && domain::grows(step.body))
      return error{errc::storage_full,
                   "disk usage is above QUEEN_RAFT_DISK_HIGH_PCT"};
    return std::nullopt;
  }

  domain::reply_to fenced(const domain::step& step,
                          domain::reply_to client) const {
    return fenced_reply(parts_.self, parts_.context, step.body,
                        std::move(client));
  }

  /// Delivers the step's result or starts `planning_`. Returns false if the
  /// step must wait for a key.
  bool begin_step() {
    const auto& step = command_->steps[next_];
    if (auto result = result_without_running(step)) {
      fenced(step, {results_, next_})(std::move(*result));
      return true;
    }
    if (const auto blocking = parts_.planner.blocking_key(step.body)) {
      parts_.keys.wait(*blocking, [self = shared_from_this()] {
        self->parts_.work.submit(self);
      });
      if (coordinator_)
        parts_.self->send(coordinator_, pause_series{});
      return false;
    }
    domain::reply_to client{results_, next_};
    refusal_ = parts_.planner.refusal_of(step.body);
    if (refusal_) {
      if (command_->next)
        runner_.cancel_pop(command_->next->request_id);
      parts_.log.reply_after_barrier(std::move(client), *refusal_);
      return true;
    }
    if (!step.body.key_id.nil()) {
      const auto key = lock_key::request(step.body.key_id);
      parts_.keys.lock(key);
      client = notify_before_reply(
        parts_.self, keyed_request_finished{parts_.context->epoch, key},
        std::move(client));
    }
    planning_ = parts_.planner.begin(transaction_ptr{command_, &step.body},
                                     fenced(step, std::move(client)));
    planning_->set_next_pop(command_->pop_part());
    return true;
  }

  void end() {
    const auto id =
      command_->next ? command_->next->request_id : domain::uuid{};
    if (!coordinator_) {
      series_decided nothing{parts_.context->epoch, id};
      return runner_.on_decided(nothing);
    }
    end_series message{id};
    if (runner_.waiting_pops_.contains(id))
      message.listener = parts_.self;
    parts_.launcher.end(coordinator_, std::move(message));
  }

  step_runner& runner_;
  const dependencies& parts_;
  std::shared_ptr<const domain::commit_steps> command_;
  std::shared_ptr<step_results> results_;
  bool is_retry_;
  step_reply_budget replay_budget_;
  size_t decided_before_ = 0;
  size_t next_ = 0;
  std::optional<error> refusal_; // of a step; nothing after it runs
  std::optional<transaction_planner::progress> planning_; // of step `next_`
  transaction_actor coordinator_; // null until a step runs
};

void step_runner::start(std::shared_ptr<const domain::commit_steps> command,
                        domain::reply_to client, bool is_retry) {
  const auto count = command->steps.size();
  auto results = std::make_shared<step_results>(
    count, command->next.has_value(), std::move(client));
  if (auto pop = command->pop_part()) {
    if (auto stored =
          is_retry ? parts_.pops.reply_to_resent(*pop) : std::nullopt)
      parts_.pops.deliver_again(*pop, std::move(*stored), {results, count});
    else
      waiting_pops_.insert_or_assign(
        pop->request_id, waiting_pop{pop_ptr{command, pop}, {results, count}});
  }
  parts_.work.submit(std::make_shared<batch>(*this, std::move(command),
                                             std::move(results), is_retry));
}

void step_runner::on_decided(series_decided& series) {
  auto waiting = waiting_pops_.extract(series.id);
  if (!waiting)
    return;
  auto& pop = waiting.mapped();
  parts_.pops.serve(pop.command, std::move(pop.client),
                    std::move(series.released), std::move(series.hold));
}

bool step_runner::cancel_pop(const domain::uuid& request_id) {
  auto waiting = waiting_pops_.extract(request_id);
  if (!waiting)
    return false;
  auto& pop = waiting.mapped();
  pop.client(domain::pop_reply{{}, {}, pop.command->group});
  return true;
}

} // namespace queen::actors
