#include "net/sdk/cpp/src/commit_sender.hpp"

#include "net/sdk/cpp/client.hpp"
#include "net/sdk/cpp/src/suspect_gate.hpp"

#include <fmt/format.h>

#include <utility>

namespace queen::sdk {

struct step_call {
  size_t slot;
  const std::string& step; // with its idempotency key
  bool wants_next;
  const retry_condition& should_retry;
  const std::map<std::string, std::string>& queues;
  http::attempt_count& attempts;
  http::response response = {};
  leased_batch next = {};
};

namespace {

/// A step's verdict as the transaction route would have responded with it.
void take_verdict(step_call& call, json_view verdict, bool may_have_applied) {
  auto reason = verdict["reason"].string();
  auto& response = call.response;
  response.how = http::attempt::end::answered;
  response.status = reason == "queue_full"     ? 429
                    : reason == "storage_full" ? 507
                    : reason == "retry"        ? 503
                                               : 200;
  response.body = verdict.text();
  response.may_have_applied = may_have_applied || has_unknown_outcome(response);
  if (has_unknown_outcome(response))
    call.attempts.abandon(steady::now());
}

/// The request's attempt number must exceed the abandoned ones of every step.
http::response post_steps(const batch_link& link, http::request request,
                          const std::vector<step_call*>& calls) {
  for (auto* call : calls) {
    request.queues.insert(call->queues.begin(), call->queues.end());
    if (call->attempts.number > request.attempts.number)
      request.attempts = call->attempts;
  }
  auto response = link.send_merged(std::move(request), calls);
  for (auto* call : calls)
    call->attempts = response.attempts;
  return response;
}

void send_steps(const batch_link& link, const std::vector<step_call*>& calls) {
  auto& worker = link.worker;
  std::string steps;
  std::vector<step_call*> receivers;
  for (auto* call : calls) {
    steps.append(steps.empty() ? "" : ",").append(call->step);
    if (call->wants_next && receivers.size() < leased_partitions_max)
      receivers.push_back(call);
  }
  if (worker.stopping || suspect_gate::pauses_pops())
    receivers.clear();
  auto response =
    post_steps(link, steps_request(worker, steps, receivers.size()), calls);
  json_view body;
  if (response.good() && !is_transient(response))
    body = json_view{response.body};
  auto verdicts = body["results"].elements();
  if (verdicts.size() != calls.size()) {
    if (response.good())
      response.is_foreign = response.may_have_applied = true;
    for (auto* call : calls) {
      call->response = response;
      if (response.good())
        call->attempts.abandon(steady::now());
    }
    return;
  }
  for (size_t i = 0; i < calls.size(); ++i)
    take_verdict(*calls[i], verdicts[i], response.may_have_applied);
  // Slots that have more to do for their batch come last.
  std::stable_partition(
    receivers.begin(), receivers.end(), [](step_call* call) {
      return json_view{call->response.body}["success"].is_true();
    });
  auto batches = read_batches(worker, body["next"]);
  for (size_t i = 0; i < batches.size(); ++i)
    receivers.at(i)->next = std::move(batches[i]);
}

void submit_step(const batch_link& link, step_call& call) {
  constexpr size_t steps_max = 256;
  constexpr size_t bytes_max = 4U << 20U;
  auto& pacer = link.worker.pacer;
  size_t steps = 0, bytes = 0, receivers = 0;
  pacer.enter(link.slot, slot_pacer::phase::waiting);
  link.worker.commits.submit(
    call, [&] { pacer.await_slots(true); },
    [&](const step_call& next) {
      bytes += next.step.size();
      receivers += next.wants_next ? 1 : 0;
      return ++steps <= steps_max && bytes <= bytes_max &&
             receivers <= leased_partitions_max;
    },
    [&](const std::vector<step_call*>& calls) {
      send_steps(link, calls);
      return calls.size();
    });
  pacer.record_wake_up(link.slot);
}

} // namespace

retry_condition
commit_sender::retry_condition_of(const commit_plan& plan) const {
  // A commit whose response was lost ends the lease too. One more attempt after
  // that gets the stored response.
  return [this, &plan, began = steady::now(), was_full = false,
          was_lost = false](const http::response& failed) mutable {
    if (is_queue_full(failed)) {
      if (!plan.on_wait_for_room || link_.worker.stopping || link_.lease_lost)
        return false;
    }
    auto& timeout = link_.worker.options.commit_timeout;
    bool retries = timeout ? steady::now() < began + *timeout
                           : !std::exchange(was_lost, link_.lease_lost.load());
    if (retries && is_queue_full(failed) && !std::exchange(was_full, true)) {
      plan.on_wait_for_room();
      link_.worker.report_full_queue(plan.first, failed);
    }
    return retries;
  };
}

http::response commit_sender::send(const transaction& operations,
                                   const commit_plan& plan) {
  auto& worker = link_.worker;
  for (auto& [name, options] : operations.definitions())
    if (auto failed = worker.core.definitions().ensure(
          name, options, [this](http::request request) {
            return link_.send(std::move(request));
          })) {
      failed->may_have_applied = false; // the commit itself has not been sent
      return std::move(*failed);
    }
  auto should_retry = retry_condition_of(plan);
  if (on_next_) {
    auto response = send_step(operations, plan.frees_slot, should_retry);
    // A rejection may be due to another step of the request. The transaction
    // route gives this one its own, and waits for room without delaying others.
    bool wrote_nothing = !response.may_have_applied &&
                         (!is_transient(response) || is_queue_full(response) ||
                          response.status == 507);
    if (response.good() || !wrote_nothing)
      return response;
  }
  worker.pacer.enter(link_.slot, slot_pacer::phase::waiting);
  auto response = send_transaction(operations, should_retry);
  worker.pacer.enter(link_.slot, slot_pacer::phase::running);
  return response;
}

http::response commit_sender::send_step(const transaction& operations,
                                        bool frees_slot,
                                        const retry_condition& should_retry) {
  auto step =
    fmt::format(R"({{"idempotencyKey":"{}",{})", http::new_idempotency_key(),
                std::string_view{operations.body()}.substr(1));
  auto aborting = [this] { return link_.worker.aborting.load(); };
  http::attempt_count attempts;
  for (;;) {
    step_call call{link_.slot,
                   step,
                   frees_slot && !std::exchange(has_asked_for_next_, true),
                   should_retry,
                   operations.definitions(),
                   attempts};
    submit_step(link_, call);
    auto& response = call.response;
    if (!is_transient(response)) {
      on_next_(std::move(call.next));
      return std::move(response);
    }
    // This slot may now wait for a long time, so another one gets the batch.
    if (!call.next.messages.empty())
      link_.send(hand_back_request(call.next.messages.front()));
    bool lacks_room = is_queue_full(response) || response.status == 507;
    if ((lacks_room && !response.may_have_applied) || aborting() ||
        !should_retry(response))
      return std::move(response);
    sleep_unless(with_jitter(milliseconds{lacks_room ? 1000 : 200}), aborting);
  }
}

http::response
commit_sender::send_transaction(const transaction& operations,
                                const retry_condition& should_retry) {
  auto request = transaction_request(operations.body());
  request.queues = operations.definitions();
  return link_.send(std::move(request), should_retry);
}

} // namespace queen::sdk
