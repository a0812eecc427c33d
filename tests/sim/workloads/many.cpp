// Scale: a queue with many partitions that is created and deleted, and many
// queues under one label, one of which receives a new message.

#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class many_workload : public workload {
  static constexpr uint32_t partitions = 1500, queues = 200, batch_size = 100;
  // Without faults a message arrives within this time, however many other
  // queues there are.
  static constexpr int64_t arrives_us = 300'000;

public:
  using workload::workload;

  void start() override {
    if (in_.calm(in_.now_us()))
      wait_among_many();
    else
      create_and_delete();
  }

  complaints check() override { return std::move(failures_); }

private:
  std::string queue(uint32_t number) const {
    return "many.q." + std::to_string(number);
  }

  client create_and_delete() {
    client_scope scope{*this};
    for (uint32_t first = 0; first < partitions; first += batch_size) {
      auto request = call(domain::request_kind::push);
      for (uint32_t n = 0; n < batch_size; ++n)
        request.pushes.push_back(
          message("large", "p" + std::to_string(first + n), "m"));
      co_await in_.ask(std::move(request));
    }
    domain::pop wide_pop;
    wide_pop.request_id = in_.fresh_uuid();
    wide_pop.tenant = options_.tenant;
    wide_pop.queue = "large";
    wide_pop.partitions = 64;
    wide_pop.lease_seconds = 2;
    co_await in_.ask(std::move(wide_pop));
    domain::command remove = domain::delete_queue{options_.tenant, "large", {}};
    co_await in_.ask(std::move(remove));
  }

  client wait_among_many() {
    client_scope scope{*this};
    for (uint32_t first = 0; first < queues; first += batch_size) {
      auto request = call(domain::request_kind::push);
      for (uint32_t n = first; n < first + batch_size; ++n)
        request.pushes.push_back(message(queue(n), "p", "old"));
      co_await in_.ask(std::move(request));
    }
    auto number = below(queues);
    pushed_ = {};
    push_new(queue(static_cast<uint32_t>(number)));
    domain::pop request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    request.name_space = "many";
    request.group = fresh_name("new"); // an earlier round holds a lease
    request.wait = true;
    request.timeout_ms = 5000;
    auto response = co_await in_.ask(std::move(request));
    auto reply = response.as<domain::pop_reply>();
    if (!reply)
      co_return;
    while (pushed_.answered == never)
      co_await in_.sleep(second / 10);
    if (response.when.answered > pushed_.answered + arrives_us &&
        !in_.members_change())
      failures_.push_back("among " + std::to_string(queues) +
                          " queues of one label a message took from " +
                          std::to_string(pushed_.answered) + " to " +
                          std::to_string(response.when.answered) + " us");
  }

  client push_new(std::string queue) {
    client_scope scope{*this};
    co_await in_.sleep(second);
    while (pushed_.answered == never) {
      auto request = call(domain::request_kind::push);
      request.pushes.push_back(message(queue, "p", fresh_name("new")));
      auto response = co_await in_.ask(std::move(request));
      if (response.end() == fate::done)
        pushed_ = response.when;
    }
  }

  span pushed_; // the message that the pop waits for
  complaints failures_;
};

} // namespace

std::unique_ptr<workload> many(world& cluster,
                               const workload_options& options) {
  return std::make_unique<many_workload>(cluster, options);
}

} // namespace queen::sim
