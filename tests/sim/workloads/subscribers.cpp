// A consumer group that subscribes to new messages, as most clients do. Its
// queues are created, deleted and recreated while it waits for them by name or
// by label. It must receive everything that is pushed while it exists.

#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class subscribers_workload : public workload {
  static constexpr uint32_t producers = 2, partitions = 5;
  // Without faults, a pop reaches the leader within this time.
  static constexpr int64_t arrives_us = second / 5;

public:
  subscribers_workload(world& cluster, const workload_options& options)
    : workload(cluster, options), by_label_(below(2) == 0) {}

  void start() override {
    consume();
    for (uint32_t n = 0; n < producers; ++n)
      produce();
    remove();
  }

  complaints check() override {
    consume_rest();
    until_done();
    complaints out;
    for (auto& m : pushed_)
      if (received_.count(m.id) == 0 && must_be_delivered(m))
        out.push_back(m.queue + ": " + m.id + ", pushed from " +
                      std::to_string(m.when.asked) + " to " +
                      std::to_string(m.when.answered) +
                      " us, never came to a group that was there before, " +
                      (by_label_ ? "by its label" : "by its name"));
    return out;
  }

private:
  struct message_sent {
    std::string queue, id;
    span when;
  };
  struct popped {
    span when;
    bool empty = false;
    int64_t newest = 0; // when the newest of its messages was pushed
  };

  // A message must be delivered if the consumer group subscribed before the
  // push and after the queue's last deletion, and the queue was not deleted
  // again.
  bool must_be_delivered(const message_sent& m) const {
    int64_t deleted_at = 0;
    if (auto deletions = deleted_.find(m.queue); deletions != deleted_.end())
      for (auto& d : deletions->second) {
        if (d.answered >= m.when.asked)
          return false; // including a deletion without a response
        deleted_at = std::max(deleted_at, d.answered);
      }
    return std::any_of(pops_.begin(), pops_.end(), [&](auto& p) {
      // It was answered before the push, or had time to arrive.
      bool subscribed =
        p.when.answered < m.when.asked ||
        (in_.calm(p.when.asked) && p.when.asked + arrives_us <= m.when.asked);
      // A batch that was read before the deletion may arrive after it.
      return subscribed && p.when.answered > deleted_at &&
             (p.when.asked > deleted_at || p.empty || deleted_at == 0 ||
              p.newest > deleted_at || p.when.answered > m.when.asked);
    });
  }

  std::string some_queue() {
    if (!by_label_)
      return "new.q.0";
    if (below(20) == 0)
      ++queues_;
    return "new.q." + std::to_string(below(queues_));
  }

  client produce() {
    client_scope scope{*this};
    while (more()) {
      auto request = call(domain::request_kind::push);
      auto queue = some_queue();
      std::vector<std::string> ids;
      for (auto n = 1 + below(3); n > 0; --n) {
        ids.push_back(fresh_name("m"));
        request.pushes.push_back(
          message(queue, "p" + std::to_string(below(partitions)), ids.back()));
        pushed_at_[ids.back()] = in_.now_us();
      }
      auto response = co_await in_.ask(std::move(request));
      if (response.end() == fate::done)
        for (auto& id : ids)
          pushed_.push_back({queue, id, response.when});
      co_await pause(40'000);
    }
  }

  client remove() {
    client_scope scope{*this};
    while (more()) {
      co_await pause(second);
      auto queue = some_queue();
      auto number = deleted_[queue].size();
      deleted_[queue].push_back({in_.now_us(), never});
      // Retry until it is confirmed, or no later message could be checked.
      for (bool confirmed = false; !confirmed;) {
        domain::command request =
          domain::delete_queue{options_.tenant, queue, {}};
        auto response = co_await in_.ask(std::move(request));
        confirmed = response.as<domain::delete_queue_reply>() != nullptr;
        if (confirmed)
          deleted_[queue][number].answered = response.when.answered;
        else
          co_await pause(second / 10);
      }
    }
  }

  domain::pop pop() {
    domain::pop request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    if (by_label_)
      request.name_space = "new";
    else
      request.queue = "new.q.0";
    request.group = "g";
    request.partitions = partitions;
    request.lease_seconds = 2;
    request.wait = true;
    request.timeout_ms = 1000;
    return request;
  }

  /// Returns false if the pop's outcome is unknown.
  bool take(const heard& response) {
    auto reply = response.as<domain::pop_reply>();
    if (!reply)
      return false;
    auto& pop =
      pops_.emplace_back(popped{response.when, reply->partitions.empty()});
    auto request = call(domain::request_kind::ack);
    for (auto& p : reply->partitions) {
      for (auto& m : p.messages) {
        received_.emplace(m.transaction_id);
        pop.newest =
          std::max(pop.newest, pushed_at_[std::string{m.transaction_id}]);
      }
      domain::ack_item item;
      item.transaction_id = std::string{p.messages.back().transaction_id};
      item.partition = p.id;
      item.group = "g";
      item.through = has_exact_acks();
      item.lease_id = to_string(reply->lease_id);
      request.acks.push_back(std::move(item));
    }
    if (!request.acks.empty())
      acknowledge(std::move(request));
    return true;
  }

  client acknowledge(domain::transaction request) {
    client_scope scope{*this};
    co_await in_.ask(std::move(request));
  }

  client consume() {
    client_scope scope{*this};
    while (more()) {
      take(co_await in_.ask(pop()));
      if (below(3) == 0)
        co_await pause(100'000); // processing time
    }
  }

  client consume_rest() {
    client_scope scope{*this};
    for (int empty = 0; empty < 4;)
      if (take(co_await in_.ask(pop())))
        empty = pops_.back().empty ? empty + 1 : 0;
  }

  const bool by_label_;
  uint64_t queues_ = 3;
  std::vector<message_sent> pushed_;
  std::vector<popped> pops_;
  std::map<std::string, std::vector<span>> deleted_;
  std::set<std::string> received_;
  std::map<std::string, int64_t> pushed_at_;
};

} // namespace

std::unique_ptr<workload> subscribers(world& cluster,
                                      const workload_options& options) {
  return std::make_unique<subscribers_workload>(cluster, options);
}

} // namespace queen::sim
