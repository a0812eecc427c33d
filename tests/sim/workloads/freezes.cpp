// A frozen machine holds or drops attempts that have a key but no number, and
// some of their bodies arrive long after the thaw. Each repeat finds nothing to
// do, so it stores no result. The client then gives the request something to
// do, and the abandoned attempt must leave that alone.

#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

#include <deque>

namespace queen::sim {

namespace {

class freezes_workload : public workload {
  static constexpr const char* space = "freezes";
  static constexpr int requests_per_freeze = 16;
  // A leader stores fences for ten seconds after its election, and after a
  // member was silent. From then on, it relies on its memory of responses.
  static constexpr int64_t settled_us = 12 * second;
  // Nodes notice 250 ms, and the election timeout is a second.
  static constexpr int64_t short_min_us = 260'000, short_max_us = second;
  // From then on, the leader stores fences, which outlast a change of leader.
  static constexpr int64_t silent_after_us = 1'200'000;
  static constexpr int64_t first_retransmission_us = 200'000;
  // A node remembers a freeze for ten minutes.
  static constexpr int64_t slowest_body_us = 9 * 60 * second;

public:
  using workload::workload;

  // Without numbers, attempts are not ordered under every fault, so the clients
  // work only in `check_last`.
  void start() override {}
  complaints check() override { return {}; }
  complaints check_last() override {
    // These clients keep to one node, which must be a member.
    if (in_.members_change())
      return {};
    in_.run_until_whole(30 * second);
    if (in_.nodes() > 1) {
      const auto leader = settled_leader();
      const auto freeze_us = between(short_min_us, short_max_us);
      hold_attempts(other_than(leader), freeze_us, freeze_us / 4);
    }
    hold_attempts(1 + below(in_.nodes()), between(2 * second, 8 * second),
                  silent_after_us);
    complaints out;
    for (const auto& finished : requests_)
      if (finished.has_target && !is_target_intact(finished) &&
          finished.is_protected)
        out.push_back("an abandoned attempt of " + finished.name +
                      " took effect after its repeat had found nothing to do");
    return out;
  }

private:
  enum class action : uint8_t { cancel_timer, erase_key, withdraw, pop };
  struct request {
    std::string name;
    domain::uuid key;
    action kind = action::cancel_timer;
    bool is_step = false;
    bool is_required = false;    // a failed withdrawal rolls back
    int64_t repeat_delay_us = 0; // after the other repeats
    bool is_protected = true;
    bool has_target = false; // the timer, key or message has been written
  };

  request& new_request() {
    static constexpr const char* prefixes[] = {"cancel-", "erase-", "withdraw-",
                                               "pop-"};
    const auto kind = below(std::size(prefixes));
    auto& added = requests_.emplace_back();
    added.name = fresh_name(prefixes[kind]);
    added.key = in_.fresh_uuid();
    added.kind = static_cast<action>(kind);
    added.is_step = below(4) == 0;
    added.is_required = below(2) == 0;
    return added;
  }

  // -- commands ---------------------------------------------------------------

  domain::transaction keyed_call(const domain::uuid& key) {
    auto out = call(domain::request_kind::transaction);
    out.key_id = key;
    out.fingerprint = 1;
    return out;
  }
  static domain::timer_op on_timer(const request& subject,
                                   domain::timer_op_kind kind) {
    domain::timer_op op;
    op.kind = kind;
    op.queue = space;
    op.timer_key = subject.name;
    return op;
  }
  static domain::kv_op on_key(const request& subject, domain::kv_op_kind kind) {
    domain::kv_op op;
    op.kind = kind;
    op.ns = space;
    op.key = subject.name;
    return op;
  }
  domain::pop named_pop(const request& subject) {
    domain::pop out;
    out.request_id = in_.fresh_uuid();
    out.tenant = options_.tenant;
    out.queue = subject.name;
    out.lease_seconds = 1;
    out.name = subject.key;
    return out;
  }
  domain::command attempt_of(const request& subject) {
    auto body = keyed_call(subject.key);
    switch (subject.kind) {
    case action::pop:
      return named_pop(subject);
    case action::cancel_timer:
      body.timers.push_back(on_timer(subject, domain::timer_op_kind::cancel));
      break;
    case action::erase_key:
      body.kv.push_back(on_key(subject, domain::kv_op_kind::erase));
      break;
    case action::withdraw:
      body.kv.push_back(on_key(subject, domain::kv_op_kind::incr));
      body.kv[0].delta.integer = -1;
      body.kv[0].min.emplace();
      body.kv[0].required = subject.is_required;
      break;
    }
    if (!subject.is_step)
      return body;
    domain::commit_steps steps;
    steps.tenant = options_.tenant;
    steps.steps.emplace_back().body = std::move(body);
    return steps;
  }
  domain::transaction write_target(const request& subject) {
    auto out = keyed_call(in_.fresh_uuid());
    if (subject.kind == action::pop) {
      out.pushes.push_back(message(subject.name, "late", "late", "1"));
    } else if (subject.kind == action::cancel_timer) {
      auto& timer = out.timers.emplace_back(
        on_timer(subject, domain::timer_op_kind::schedule));
      timer.delay_us = 24 * 3600 * second;
      timer.message_id = in_.fresh_uuid();
      timer.payload = domain::slice::own("1");
    } else {
      out.kv.push_back(on_key(subject, domain::kv_op_kind::put));
      out.kv[0].value = domain::slice::own("1");
    }
    return out;
  }

  /// Removes a timer in order to find it. `abandon` checks pops.
  bool is_target_intact(const request& subject) {
    if (subject.kind == action::pop)
      return true;
    if (subject.kind != action::cancel_timer)
      return value_of(space, subject.name).value == "1";
    auto cancel = keyed_call(in_.fresh_uuid());
    cancel.timers.push_back(on_timer(subject, domain::timer_op_kind::cancel));
    const auto reply = in_.insist(cancel);
    const auto* result = std::get_if<domain::transaction_reply>(&reply);
    return result &&
           result->timers.at(0).status == domain::timer_status::cancelled;
  }

  static bool is_final(const heard& response) {
    if (const auto* steps = response.as<domain::steps_reply>())
      return std::holds_alternative<domain::transaction_reply>(
        steps->results.at(0));
    return response.as<domain::transaction_reply>() ||
           response.as<domain::pop_reply>();
  }

  // -- clients ----------------------------------------------------------------

  /// 0 without a leader.
  uint64_t term() {
    const auto group = in_.group_of(call(domain::request_kind::kv));
    auto* leader = in_.leader_of(group);
    return leader ? leader->node()->status(group).term.load() : 0;
  }

  /// An early repeat is only in the memory of the leader that has answered it.
  client abandon(request* subject, raft::node_id node, int64_t delay_us,
                 envelope http, bool repeats_early) {
    const client_scope scope{*this};
    const auto first_term = term();
    co_await in_.sleep(delay_us);
    auto command = attempt_of(*subject);
    const auto response = co_await in_.ask(std::move(command), node, http);
    subject->is_protected = !repeats_early || term() == first_term;
    if (const auto* batch = response.as<domain::pop_reply>();
        batch && subject->is_protected && !batch->partitions.empty())
      in_.complain("an abandoned attempt of " + subject->name +
                   " has leased a message that followed its repeat");
  }

  client repeat(request* subject, raft::node_id node) {
    const client_scope scope{*this};
    co_await in_.sleep(subject->repeat_delay_us);
    for (;;) {
      auto command = attempt_of(*subject);
      const auto response = co_await in_.ask(std::move(command), node);
      if (is_final(response))
        break;
      co_await in_.sleep(second / 20);
    }
    const domain::command write = write_target(*subject);
    for (;;) {
      const auto response = co_await in_.ask(write, node);
      if (response.end() == fate::done)
        break;
      co_await in_.sleep(second / 20);
    }
    subject->has_target = true;
  }

  // -- freezes ----------------------------------------------------------------

  int64_t between(int64_t min_us, int64_t max_us) {
    return min_us +
           static_cast<int64_t>(below(static_cast<uint64_t>(max_us - min_us)));
  }
  void run_for(int64_t us) { in_.run_until(in_.now_us() + us); }
  /// The node itself if it is the only one.
  raft::node_id other_than(raft::node_id node) {
    if (in_.nodes() == 1)
      return node;
    return (node + below(in_.nodes() - 1)) % in_.nodes() + 1;
  }

  raft::node_id settled_leader() {
    const auto group = in_.group_of(call(domain::request_kind::kv));
    for (int periods = 0; periods < 10; ++periods) {
      const auto* before = in_.leader_of(group);
      run_for(settled_us);
      if (before && before == in_.leader_of(group))
        return before->id();
    }
    in_.complain("no leader lasts, although the faults have ended");
    return 1;
  }

  /// When TCP delivers a segment that it first sends just after a freeze began.
  static int64_t retransmitted_after(int64_t freeze_us) {
    int64_t waited_us = 0;
    while (waited_us < freeze_us)
      waited_us += waited_us + first_retransmission_us;
    return waited_us;
  }

  void hold_attempts(raft::node_id frozen, int64_t freeze_us,
                     int64_t repeat_min_us) {
    const auto first = requests_.size();
    // Minutes are expensive to simulate.
    const auto body_max_us = below(12) == 0 ? slowest_body_us : 15 * second;
    for (int n = 0; n < requests_per_freeze; ++n) {
      auto* subject = &new_request();
      envelope http;
      http.body_delay_us = below(2) == 0 ? between(1, body_max_us) : 0;
      http.silence_us = below(3) == 0 ? retransmitted_after(freeze_us) : 0;
      if (http.silence_us != 0)
        subject->repeat_delay_us = between(0, http.silence_us);
      // The node reads the first bytes of some before it freezes.
      abandon(subject, frozen, between(0, 8000) + http.silence_us, http,
              repeat_min_us < silent_after_us);
    }
    run_for(2000);
    in_.freeze(frozen, freeze_us);
    const auto thaw = in_.now_us() + freeze_us;
    run_for(between(repeat_min_us, freeze_us * 3 / 4));
    for (auto n = first; n < requests_.size(); ++n)
      repeat(&requests_[n], other_than(frozen));
    in_.run_until(thaw + body_max_us);
    until_done();
  }

  std::deque<request> requests_; // clients point into it
};

} // namespace

std::unique_ptr<workload> frozen_attempts(world& cluster,
                                          const workload_options& options) {
  return std::make_unique<freezes_workload>(cluster, options);
}

} // namespace queen::sim
