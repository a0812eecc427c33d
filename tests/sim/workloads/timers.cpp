// Timers that are scheduled, put off, brought forward, cancelled and looked at.
// In some runs they are minutes ahead.

#include "tests/sim/checkers/timers.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class timers_workload : public workload {
  static constexpr uint32_t clients = 6;
  // A timer that is due so soon may fire while it is looked at.
  static constexpr int64_t soon_us = second;

public:
  timers_workload(world& in, const workload_options& what)
    : workload(in, what), delay_most_us_((below(8) ? 3 : 150) * second) {}

  void start() override {
    for (uint32_t n = 0; n < clients; ++n)
      work();
  }

  complaints check() override {
    // The last ones fire.
    in_.run_until(in_.now_us() + delay_most_us_ + 10 * second);
    std::map<std::string, std::vector<timer_message>> fired;
    for (auto partition : {"Default", "another"})
      for (auto& m : messages_of("late", partition))
        fired[m.payload].push_back({m.id, m.created_at});
    auto out = std::move(wrong_);
    for (auto& [name, calls] : calls_)
      add(out, check_timer(name, calls, fired['"' + name + '"']));
    for (auto& [name, messages] : fired)
      if (!calls_.count(name.substr(1, name.size() - 2)))
        out.push_back("timer " + name + " is nobody's");
    return out;
  }

private:
  client work() {
    client_scope here{*this};
    auto name = fresh_name("t");
    while (more()) {
      timer_call made;
      bool cancel = !calls_[name].empty() && below(4) == 0;
      made.what =
        cancel ? timer_call::kind::cancel : timer_call::kind::schedule;
      made.delay_us =
        static_cast<int64_t>(below(static_cast<uint64_t>(delay_most_us_)));
      made.in_calm = in_.calm(in_.now_us()) && !in_.members_change();
      made.txn = cancel ? "" : fresh_name("x");
      domain::timer_op op;
      op.kind = cancel ? domain::timer_op_kind::cancel
                       : domain::timer_op_kind::schedule;
      op.queue = "late";
      op.timer_key = name;
      op.partition = name.back() % 2 != 0 ? "Default" : "another";
      op.txn = made.txn;
      op.delay_us = made.delay_us;
      op.message_id = in_.fresh_uuid();
      op.payload = domain::slice::own('"' + name + '"');
      auto what = call(domain::request_kind::timers);
      what.timers.push_back(std::move(op));
      auto got = co_await in_.ask(std::move(what));
      made.when = got.when;
      made.end = got.end();
      if (auto reply = got.as<domain::transaction_reply>();
          reply && made.end == fate::done) {
        auto& result = reply->timers.at(0);
        made.deliver_at = result.deliver_at;
        made.said = static_cast<timer_call::answer>(result.status);
      }
      bool lost = made.end == fate::unknown;
      calls_[name].push_back(made);
      if (!lost && below(3) == 0) {
        domain::peek_timer look{options_.tenant, "late", name};
        auto told = co_await in_.ask(std::move(look));
        compare(name, made, told);
      }
      // Nobody can say much about a name after a lost call.
      if (lost || below(5) == 0)
        name = fresh_name("t");
      co_await pause(below(3) ? 100'000 : 3 * second);
    }
  }

  // What is told of a timer is what its last call was answered.
  void compare(const std::string& name, const timer_call& last,
               const heard& got) {
    auto reply = got.as<domain::peek_timer_reply>();
    if (!reply || last.end != fate::done)
      return;
    bool due = got.when.answered > last.when.asked + last.delay_us - soon_us;
    bool scheduled = last.what == timer_call::kind::schedule;
    bool same = reply->timer && scheduled && reply->timer->txn == last.txn &&
                reply->timer->deliver_at == last.deliver_at;
    if (reply->timer ? !same : scheduled && !due)
      wrong_.push_back("timer " + name + " is told as " +
                       (reply->timer ? reply->timer->txn : "absent") + " at " +
                       std::to_string(got.when.asked) + " us, and should be " +
                       (scheduled ? last.txn : "absent"));
  }

  const int64_t delay_most_us_;
  std::map<std::string, std::vector<timer_call>> calls_;
  complaints wrong_;
};

} // namespace

std::unique_ptr<workload> timers(world& in, const workload_options& what) {
  return std::make_unique<timers_workload>(in, what);
}

} // namespace queen::sim
