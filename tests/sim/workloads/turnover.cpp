// Queues that come and go, with every option and every kind of read and pop,
// all at once. What comes of each call is hard to say; that a deleted message
// stays away, that nothing is invented, that everybody is answered and that all
// nodes agree is not.

#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class turnover_workload : public workload {
  static constexpr uint32_t clients = 5, queues = 3, partitions = 3;

public:
  using workload::workload;

  void start() override {
    for (uint32_t n = 0; n < clients; ++n)
      work();
  }
  complaints check() override { return std::move(wrong_); }

private:
  struct held {
    domain::partition_id partition;
    std::string id, group, lease;
  };
  struct origin {
    std::string queue;
    int64_t answered = never;
  };

  std::string queue() { return "a.b.q" + std::to_string(below(queues)); }
  std::string partition() { return "p" + std::to_string(below(partitions)); }
  std::string group() {
    return below(3) ? "g" + std::to_string(below(2))
                    : std::string{domain::queue_mode_group};
  }

  bool calm() const { return in_.calm(in_.now_us()); }

  // When nothing else goes wrong, a delay is over at once or not at all.
  uint32_t value_of(std::string_view option) {
    auto value = static_cast<uint32_t>(below(3));
    return calm() && option == "delayedProcessing" ? value / 2 * 30 : value;
  }

  /// What the message or timer of this id carries, if anything.
  static std::string headers_of(std::string_view id) {
    return id.ends_with('7') ? R"({"id":")" + std::string{id} + "\"}"
                             : std::string{};
  }

  void saw(const span& when, const std::string& queue,
           const domain::message_view& what) {
    auto id = what.transaction_id;
    if (what.headers != headers_of(id))
      wrong_.push_back(queue + ": " + std::string{id} + " has the headers " +
                       std::string{what.headers});
    auto m = pushed_.find(std::string{id});
    if (m == pushed_.end() || m->second.queue != queue) {
      wrong_.push_back(queue + ": " + std::string{id} + " is nobody's");
      return;
    }
    for (auto& deleted : deleted_[queue])
      if (m->second.answered < deleted.asked && deleted.answered < when.asked)
        wrong_.push_back(queue + ": " + std::string{id} + ", asked for at " +
                         std::to_string(when.asked) +
                         " us, came after its queue was deleted, from " +
                         std::to_string(deleted.asked) + " to " +
                         std::to_string(deleted.answered));
  }

  client work() {
    client_scope here{*this};
    while (more()) {
      switch (below(12)) {
      case 0:
        remove();
        break;
      case 1:
        configure();
        break;
      case 2:
      case 3:
        look();
        break;
      case 4:
      case 5:
      case 6:
        finish();
        break;
      case 7:
      case 8:
      case 9:
        take();
        break;
      default:
        push();
      }
      co_await pause(200'000);
    }
  }

  client push() {
    client_scope here{*this};
    auto what = call(below(2) ? domain::request_kind::push
                              : domain::request_kind::transaction);
    std::vector<std::string> ids;
    for (auto n = 1 + below(4); n > 0; --n) {
      ids.push_back(fresh_name("m"));
      auto where = queue();
      pushed_[ids.back()] = {where, never};
      what.pushes.push_back(message(where, partition(), ids.back()));
      what.pushes.back().headers = headers_of(ids.back());
    }
    if (what.kind == domain::request_kind::transaction)
      promise(what);
    auto got = co_await in_.ask(std::move(what));
    if (got.end() == fate::done)
      for (auto& id : ids)
        pushed_[id].answered = got.when.answered;
  }

  // What else a call may carry: a timer into a queue that may be gone by then,
  // and rows that end.
  void promise(domain::transaction& in) {
    domain::timer_op timer;
    timer.queue = queue();
    timer.partition = partition();
    timer.timer_key = timer.partition + "/t" + std::to_string(below(2));
    timer.txn = fresh_name("t");
    timer.delay_us = static_cast<int64_t>(below(2 * second));
    timer.message_id = in_.fresh_uuid();
    timer.payload = domain::slice::own("0");
    timer.headers = headers_of(timer.txn);
    pushed_[timer.txn] = {timer.queue, never};
    in.timers.push_back(std::move(timer));
    domain::kv_op count;
    count.kind = below(2) ? domain::kv_op_kind::incr : domain::kv_op_kind::put;
    count.ns = "seen";
    count.key = std::to_string(below(5));
    count.value = domain::slice::own("1");
    count.delta.integer = 1;
    count.ttl_seconds = static_cast<uint32_t>(below(3));
    in.kv.push_back(std::move(count));
  }

  client take() {
    client_scope here{*this};
    domain::pop what;
    what.request_id = in_.fresh_uuid();
    what.tenant = options_.tenant;
    if (below(4))
      what.queue = queue();
    else
      what.name_space = "a";
    if (what.queue && below(3) == 0)
      what.partition = partition();
    what.group = group();
    what.batch = 1 + static_cast<uint32_t>(below(8));
    what.partitions = 1 + static_cast<uint32_t>(below(3));
    if (below(2))
      what.lease_seconds = 1 + static_cast<uint32_t>(below(3));
    what.wait = below(2) == 0;
    what.timeout_ms = static_cast<uint32_t>(below(calm() ? 10'000 : 3000));
    what.mode = static_cast<domain::subscription_mode>(below(3));
    what.auto_ack = below(4) == 0;
    what.conflation = below(6) == 0;
    auto of = what.group;
    auto got = co_await in_.ask(std::move(what));
    auto reply = got.as<domain::pop_reply>();
    if (!reply)
      co_return;
    for (auto& p : reply->partitions)
      for (auto& m : p.messages) {
        saw(got.when, p.queue, m);
        if (!reply->lease_id.nil())
          held_.push_back({p.id, std::string{m.transaction_id}, of,
                           to_string(reply->lease_id)});
      }
  }

  // Whatever comes to hand, under its lease, another or none.
  client finish() {
    client_scope here{*this};
    auto what = call(below(2) ? domain::request_kind::ack
                              : domain::request_kind::transaction);
    for (auto n = 1 + below(5); n > 0 && !held_.empty(); --n) {
      auto at = held_.begin() + static_cast<long>(below(held_.size()));
      domain::ack_item item;
      item.transaction_id = at->id;
      item.partition = at->partition;
      item.group = at->group;
      item.through = below(2) == 0 && has_exact_acks();
      if (below(4))
        item.lease_id = at->lease;
      if (below(4) == 0)
        item.delay_ms = static_cast<uint32_t>(below(2000));
      item.status = below(2) ? domain::ack_status::completed
                             : static_cast<domain::ack_status>(below(4));
      what.acks.push_back(std::move(item));
      if (below(4))
        held_.erase(at);
    }
    if (!what.acks.empty())
      co_await in_.ask(std::move(what));
  }

  client remove() {
    client_scope here{*this};
    auto where = queue();
    domain::command what = domain::delete_queue{options_.tenant, where, {}};
    auto got = co_await in_.ask(std::move(what));
    if (got.as<domain::delete_queue_reply>())
      deleted_[where].push_back(got.when);
  }

  client configure() {
    client_scope here{*this};
    domain::configure_queue what;
    what.tenant = options_.tenant;
    what.queue = queue();
    what.replace = below(2) == 0;
    if (calm() && below(3) == 0)
      what.name_space = below(2) ? "a" : "b";
    for (auto option :
         {"leaseTime", "retryLimit", "retryDelay", "deliveryLimit",
          "deadLetterQueue", "dlqAfterMaxRetries", "dedupWindowSeconds",
          "delayedProcessing", "windowBuffer", "retentionEnabled",
          "retentionSeconds", "completedRetentionSeconds", "ttl"})
      if (below(4) == 0)
        what.options.push_back({option, below(5) == 0, value_of(option), {}});
    co_await in_.ask(std::move(what));
  }

  client look() {
    client_scope here{*this};
    auto where = queue();
    auto& who = options_.tenant;
    domain::fetch some;
    some.tenant = who;
    some.entries.push_back({where, partition(), below(4), 1 << 20});
    some.max_wait_ms = static_cast<uint32_t>(below(2) * 500);
    domain::command what = std::move(some);
    switch (below(5)) {
    case 0:
      what = domain::list_queues{who};
      break;
    case 1:
      what = domain::describe_queue{who, where};
      break;
    case 2:
      what = domain::list_dead_letters{who, where, {}};
      break;
    default:
      break;
    }
    auto got = co_await in_.ask(std::move(what));
    if (auto reply = got.as<domain::fetch_reply>())
      for (auto& m : reply->entries.at(0).records)
        saw(got.when, where, m);
  }

  std::map<std::string, origin> pushed_;
  std::map<std::string, std::vector<span>> deleted_;
  std::vector<held> held_;
  complaints wrong_;
};

} // namespace

std::unique_ptr<workload> turnover(world& in, const workload_options& what) {
  return std::make_unique<turnover_workload>(in, what);
}

} // namespace queen::sim
