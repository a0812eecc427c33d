// A consumer group with a filter receives every message that matches its
// `where`, and no other, however its workers fail.

#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class filters_workload : public workload {
  static constexpr uint32_t producers = 2, workers = 2, partitions = 3;

public:
  using workload::workload;

  void start() override {
    for (uint32_t n = 0; n < producers; ++n)
      produce();
    for (uint32_t n = 0; n < workers; ++n)
      work();
  }

  complaints check() override {
    in_.run_until(in_.now_us() + lease_s * second + second);
    // Repeat until no message can be hidden in an unseen lease.
    for (int empty = 0; empty < 4;) {
      auto response = in_.insist(make_pop(false));
      auto reply = std::get_if<domain::pop_reply>(&response);
      if (reply && !reply->partitions.empty()) {
        record(*reply);
        in_.insist(ack(*reply, reply->partitions[0].messages.size() - 1));
        empty = 0;
        continue;
      }
      ++empty;
      in_.run_until(in_.now_us() + second / 2);
    }
    for (uint32_t p = 0; p < partitions; ++p)
      for (auto& m : messages_of("orders", partition(p)))
        if (m.payload == matching && !seen_.contains(m.id))
          failures_.push_back(m.id + " was never given to its group");
    return std::move(failures_);
  }

private:
  static constexpr uint32_t lease_s = 1;
  static constexpr const char* matching = R"({"n":1})";

  static std::string partition(uint64_t number) {
    return "p" + std::to_string(number);
  }

  domain::transaction ack(const domain::pop_reply& reply, size_t position) {
    auto& batch = reply.partitions[0];
    auto done = call(domain::request_kind::ack);
    domain::ack_item item;
    item.transaction_id = batch.messages[position].transaction_id;
    item.partition = batch.id;
    item.group = "ones";
    item.through = has_exact_acks();
    item.lease_id = to_string(reply.lease_id);
    done.acks.push_back(std::move(item));
    return done;
  }

  domain::command make_pop(bool waits) {
    domain::pop request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    request.queue = "orders";
    request.group = "ones";
    request.where = "data.n = 1";
    request.mode = domain::subscription_mode::all;
    request.batch = 1 + static_cast<uint32_t>(below(5));
    request.lease_seconds = lease_s;
    request.wait = waits;
    request.timeout_ms = 500;
    return request;
  }

  void record(const domain::pop_reply& reply) {
    for (auto& p : reply.partitions)
      for (auto& m : p.messages) {
        if (m.payload != matching)
          failures_.push_back(std::string{m.transaction_id} +
                              " was given to a group that does not take it");
        seen_.insert(std::string{m.transaction_id});
      }
  }

  client produce() {
    client_scope scope{*this};
    while (more()) {
      auto request = call(domain::request_kind::push);
      for (auto n = 1 + below(6); n > 0; --n)
        request.pushes.push_back(
          message("orders", partition(below(partitions)), fresh_name("f"),
                  "{\"n\":" + std::to_string(below(4)) + "}"));
      co_await in_.ask(std::move(request));
      co_await pause(second / 5);
    }
  }

  client work() {
    client_scope scope{*this};
    while (more()) {
      auto response = co_await in_.ask(make_pop(below(2) == 0));
      auto reply = response.as<domain::pop_reply>();
      if (reply && !reply->partitions.empty() && below(8) != 0) {
        record(*reply);
        auto done = ack(*reply, below(reply->partitions[0].messages.size()));
        done.acks[0].status =
          below(4) ? domain::ack_status::completed : domain::ack_status::retry;
        co_await in_.ask(std::move(done));
      }
      co_await pause(second / 5);
    }
  }

  std::set<std::string> seen_;
  complaints failures_;
};

} // namespace

std::unique_ptr<workload> filters(world& cluster,
                                  const workload_options& options) {
  return std::make_unique<filters_workload>(cluster, options);
}

} // namespace queen::sim
