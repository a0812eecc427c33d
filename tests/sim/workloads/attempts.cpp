// Clients abandon an attempt that a proxy or a frozen machine holds, and repeat
// the request. The repeat's response is final. The client then removes the
// reason for a rollback, or pushes a message, so that the abandoned attempt
// would take effect if it ran.

#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

#include <deque>

namespace queen::sim {

namespace {

class attempts_workload : public workload {
  static constexpr const char *space = "attempts", *late_message = "late";
  static constexpr int proxy_clients = 3, requests_per_outage = 16,
                       calls_per_request = 5;
  // Longer than any stored result lasts.
  static constexpr int64_t long_outage_us = 25 * 60 * second;
  // A stored result outlasts one such period, but not two.
  static constexpr int64_t partial_window_us = 9 * 60 * second;

public:
  enum class outages : uint8_t { seconds, minutes };

  attempts_workload(world& cluster, const workload_options& options,
                    outages longest)
    : workload(cluster, options), longest_(longest) {}

  void start() override {
    for (int n = 0; n < proxy_clients; ++n)
      work_through_proxy();
  }
  complaints check() override {
    complaints out;
    for (const auto& finished : std::exchange(requests_, {})) {
      const auto charges = value_of(space, finished.name + " charges").value;
      if (charges != (finished.committed ? "1" : ""))
        out.push_back(finished.name +
                      (finished.committed ? " committed" : " rolled back") +
                      ", and has '" + charges + "' charges");
    }
    return out;
  }
  complaints check_last() override {
    // These clients keep to one node, which must be a member.
    if (in_.members_change())
      return {};
    freeze_machine(add_requests(), static_cast<int64_t>(2 + below(6)) * second);
    if (longest_ == outages::minutes) {
      if (in_.nodes() >= 3) {
        freeze_machine(add_requests(), long_outage_us);
        freeze_machine(add_old_commits(), partial_window_us);
      }
      hold_in_proxy_for_long();
    }
    // Suspended clients still refer to their requests.
    return done() ? check() : complaints{};
  }

private:
  enum class shape : uint8_t { transaction, step, pop, next };
  struct request {
    std::string name;
    domain::uuid key;
    shape form = shape::transaction;
    domain::attempt_stamp attempt; // of the first attempt
    bool finds_state = false;      // the seat is taken, or a message is ready
    bool answered = false, committed = false;

    bool pops() const { return form == shape::pop || form == shape::next; }
  };

  request& new_request(bool numbered) {
    auto& added = requests_.emplace_back();
    added.name = fresh_name("request-");
    added.key = in_.fresh_uuid();
    added.form = static_cast<shape>(below(4));
    added.attempt.number = numbered ? 1 : 0;
    added.attempt.call = numbered ? below(2) : 0;
    added.finds_state = below(2) == 0;
    return added;
  }

  // -- commands ---------------------------------------------------------------

  domain::transaction on_seat(const request& subject, domain::kv_op_kind kind) {
    auto out = call(domain::request_kind::transaction);
    auto& op = out.kv.emplace_back();
    op.kind = kind;
    op.ns = space;
    op.key = subject.name;
    op.value = domain::slice::own("1");
    return out;
  }
  domain::transaction push(const request& subject, const std::string& id) {
    auto out = call(domain::request_kind::push);
    out.pushes.push_back(message(subject.name, id, id, "1"));
    return out;
  }
  domain::transaction booking(const request& subject) {
    auto out = on_seat(subject, domain::kv_op_kind::put);
    out.kv[0].expect = 0;
    out.kv[0].required = true;
    auto& charge = out.kv.emplace_back();
    charge.kind = domain::kv_op_kind::incr;
    charge.ns = space;
    charge.key = subject.name + " charges";
    charge.delta.integer = 1;
    out.key_id = subject.key;
    out.fingerprint = 1;
    return out;
  }
  domain::command attempt_of(const request& subject, uint64_t repeats) {
    auto attempt = subject.attempt;
    attempt.number += attempt.number != 0 ? repeats : 0;
    domain::commit_steps steps;
    steps.tenant = options_.tenant;
    auto& body = steps.steps.emplace_back().body;
    if (!subject.pops()) {
      body = booking(subject);
      body.attempt = attempt;
      return subject.form == shape::step ? domain::command{steps}
                                         : domain::command{body};
    }
    body = on_seat(subject, domain::kv_op_kind::get);
    auto& pop = steps.next.emplace();
    pop.request_id = in_.fresh_uuid();
    pop.tenant = options_.tenant;
    pop.queue = subject.name;
    pop.partitions = 2;
    pop.lease_seconds = 1;
    pop.wait = subject.form == shape::pop && repeats == 0;
    pop.timeout_ms = 5000;
    pop.name = subject.key;
    pop.attempt = attempt;
    return subject.form == shape::next ? domain::command{steps}
                                       : domain::command{pop};
  }

  /// Records the outcome if the response has one.
  static bool record_outcome(request& subject, const heard& response) {
    if (!response.reply)
      return false;
    if (subject.pops())
      return domain::pop_reply_of(*response.reply) != nullptr;
    const auto* result = response.as<domain::transaction_reply>();
    if (const auto* steps = response.as<domain::steps_reply>())
      result = std::get_if<domain::transaction_reply>(&steps->results.at(0));
    subject.committed = result && result->reason == domain::abort_reason::none;
    return result != nullptr;
  }

  // -- clients ----------------------------------------------------------------

  /// The node never learns that the client has left.
  client deliver_abandoned(const request* subject, raft::node_id node,
                           int64_t delay_us) {
    const client_scope scope{*this};
    co_await in_.sleep(delay_us);
    auto command = attempt_of(*subject, 0);
    const auto response = co_await in_.ask(std::move(command), node);
    if (const auto* batch =
          response.reply ? domain::pop_reply_of(*response.reply) : nullptr)
      for (const auto& popped : batch->partitions)
        if (popped.partition == late_message)
          in_.complain("an abandoned pop of " + subject->name +
                       " has leased a message that followed its repeat");
  }

  client repeat(request* subject, raft::node_id node) {
    const client_scope scope{*this};
    if (subject->finds_state) {
      auto before = subject->pops()
                      ? push(*subject, "early")
                      : on_seat(*subject, domain::kv_op_kind::put);
      co_await in_.ask(std::move(before), node);
    }
    for (uint64_t repeats = 1;; ++repeats) {
      auto command = attempt_of(*subject, repeats);
      const auto response = co_await in_.ask(std::move(command), node);
      if (record_outcome(*subject, response))
        break;
      co_await in_.sleep(second / 4);
    }
    auto after = subject->pops() ? push(*subject, late_message)
                                 : on_seat(*subject, domain::kv_op_kind::erase);
    co_await in_.ask(std::move(after), node);
    subject->answered = true;
  }

  // Half of the abandoned attempts race with their repeat.
  client work_through_proxy() {
    const client_scope scope{*this};
    for (int calls = 0; more(); ++calls) {
      if (calls % calls_per_request != 0)
        continue;
      auto* subject = &new_request(true);
      const uint64_t delay_max_us = below(2) == 0 ? 5000 : 3 * second;
      deliver_abandoned(subject, 0, static_cast<int64_t>(below(delay_max_us)));
      repeat(subject, 0);
      while (!subject->answered)
        co_await pause(second / 2);
    }
  }

  // -- outages ----------------------------------------------------------------

  void run_for(int64_t us) { in_.run_until(in_.now_us() + us); }

  /// Both return the position of the first new request.
  size_t add_requests() {
    const auto first = requests_.size();
    for (int n = 0; n < requests_per_outage; ++n)
      new_request(below(3) == 0);
    return first;
  }
  size_t add_old_commits() {
    const auto first = add_requests();
    for (auto n = first; n < requests_.size(); ++n)
      if (!requests_[n].pops())
        deliver_abandoned(&requests_[n], 0, 0);
    until_done();
    in_.skip_time(partial_window_us);
    return first;
  }

  /// The machine holds an attempt of each request from `first` on.
  void freeze_machine(size_t first, int64_t for_us) {
    in_.run_until_whole(30 * second);
    const raft::node_id frozen = 1 + below(in_.nodes());
    // Some attempts are running when it freezes, and the others are unread.
    for (auto n = first; n < requests_.size(); ++n)
      deliver_abandoned(&requests_[n], frozen,
                        static_cast<int64_t>(below(4000)));
    run_for(2000);
    in_.freeze(frozen, for_us);
    const auto thaw = in_.now_us() + for_us;
    run_for(3 * second / 2);
    for (auto n = first; n < requests_.size(); ++n)
      repeat(&requests_[n], frozen % in_.nodes() + 1);
    if (for_us >= partial_window_us) {
      run_for(20 * second);
      // Simulated time is cheap while the others are off.
      for (raft::node_id other = 1; other <= in_.nodes(); ++other)
        if (other != frozen)
          in_.crash(other, thaw - in_.now_us() - 10 * second);
    }
    in_.run_until(thaw);
    until_done();
  }

  void hold_in_proxy_for_long() {
    const auto first = requests_.size();
    for (int n = 0; n < requests_per_outage; ++n)
      repeat(&new_request(true), 0);
    until_done();
    in_.skip_time(long_outage_us);
    for (auto n = first; n < requests_.size(); ++n)
      deliver_abandoned(&requests_[n], 0, 2 * second);
    until_done();
  }

  outages longest_;
  std::deque<request> requests_; // clients point into it
};

} // namespace

std::unique_ptr<workload> abandoned_attempts(world& cluster,
                                             const workload_options& options) {
  return std::make_unique<attempts_workload>(
    cluster, options, attempts_workload::outages::minutes);
}

std::unique_ptr<workload> late_attempts(world& cluster,
                                        const workload_options& options) {
  return std::make_unique<attempts_workload>(
    cluster, options, attempts_workload::outages::seconds);
}

} // namespace queen::sim
