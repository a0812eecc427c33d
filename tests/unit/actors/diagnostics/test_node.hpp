// A complete node on an in-memory disk. It is single-threaded and runs only
// when the test calls `run`.

#pragma once

#include "actors/diagnostics/inspection/inspected_node.hpp"
#include "actors/node/node.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scheduler/test_coordinator.hpp>

#include <catch2/catch.hpp>

#include <algorithm>
#include <random>

namespace queen::actors {

class test_node : private environment {
public:
  explicit test_node(
    uint32_t groups = 1,
    const std::function<void(node_settings&)>& configure = nullptr,
    const std::function<void(node_parts&)>& replace_parts = nullptr) {
    config_.set("scheduler.policy", caf::atom("testing"));
    system_ = std::make_unique<caf::actor_system>(config_);
    scheduler_ =
      &dynamic_cast<caf::scheduler::test_coordinator&>(system_->scheduler());
    node_settings settings;
    settings.directory = "node";
    settings.groups = groups;
    settings.log.segment_bytes = 1 << 20;
    if (configure)
      configure(settings);
    node_parts parts;
    parts.env = this;
    parts.disk = &disk_;
    parts.open_store = [this](const std::string& directory) {
      return persistence::open_memory_store(volume_, directory);
    };
    parts.fatal = [](const error& failure) { FAIL(failure.detail); };
    parts.notice = [this](const std::string& notice) {
      notices.push_back(notice);
    };
    if (replace_parts)
      replace_parts(parts);
    auto booted = node::boot(*system_, settings, parts);
    REQUIRE(booted);
    node_ = std::move(*booted);
    run();
  }
  ~test_node() override {
    disk_hangs = false;
    node_->abandon();
    run();
    scheduler_->clock().cancel_all();
    run();
    node_.reset();
    system_->await_actors_before_shutdown(false);
  }

  /// Runs actors until all are idle, and returns the number of activations. The
  /// log writer does not run while `disk_hangs` is set, nor does `delayed`.
  size_t run(const caf::abstract_actor* delayed = nullptr) {
    size_t activations = 0;
    auto& jobs = scheduler_->jobs;
    auto runnable = [this, delayed](caf::resumable* job) {
      if (delayed && dynamic_cast<caf::abstract_actor*>(job) == delayed)
        return false;
      return !disk_hangs || job->subtype() != caf::resumable::io_actor;
    };
    for (auto next = jobs.begin();
         (next = std::find_if(jobs.begin(), jobs.end(), runnable)) !=
         jobs.end();
         ++activations) {
      std::rotate(jobs.begin(), next, next + 1);
      scheduler_->run_once();
    }
    return activations;
  }
  /// Runs until idle, advances the clock, and runs again.
  void advance(std::chrono::microseconds duration) {
    run();
    now_ += duration.count();
    scheduler_->clock().advance_time(duration);
    run();
  }

  struct port : domain::reply_port {
    std::optional<domain::reply> reply;
    void deliver(uint64_t, domain::reply value) override {
      reply = std::move(value);
    }
  };
  void send(domain::command command, const std::shared_ptr<port>& receiver) {
    submit out;
    out.requests.push_back(
      {std::make_shared<const domain::command>(std::move(command)),
       {receiver, 1}});
    caf::anon_send(node_->tenant_group_of(0), std::move(out));
  }
  domain::reply execute(domain::command command) {
    auto receiver = std::make_shared<port>();
    send(std::move(command), receiver);
    run();
    REQUIRE(receiver->reply);
    return std::move(*receiver->reply);
  }

  /// Builds a transaction that pushes one message to each partition.
  domain::transaction pushes(const std::string& queue,
                             const std::vector<std::string>& partitions) {
    domain::transaction command;
    command.request_id = new_uuid();
    command.tenant = domain::default_tenant();
    for (auto& partition : partitions) {
      domain::push_item item;
      item.queue = queue;
      item.partition = partition;
      item.message_id = new_uuid();
      item.payload = domain::slice::own("1");
      command.pushes.push_back(std::move(item));
    }
    return command;
  }
  void push(const std::string& queue,
            const std::vector<std::string>& partitions) {
    auto reply = execute(pushes(queue, partitions));
    REQUIRE(std::holds_alternative<domain::transaction_reply>(reply));
  }

  inspected_node inspected() {
    inspected_node out;
    out.system = system_.get();
    out.core = node_->core_actors();
    for (uint32_t g = 0; g < node_->groups(); ++g)
      out.groups.push_back(node_->tenant_group_of(g));
    return out;
  }
  actors::node& node() { return *node_; }
  caf::scheduler::test_coordinator& scheduler() { return *scheduler_; }

  std::vector<std::string> notices;
  bool disk_hangs = false;

private:
  int64_t wall_us() override { return 1'700'000'000'000'000 + now_; }
  int64_t steady_us() override { return now_; }
  uint64_t random() override { return random_(); }
  bool has_threads() const override { return false; }

  int64_t now_ = 1'000'000;
  std::mt19937_64 random_{7};
  persistence::simulated_disk disk_;
  std::shared_ptr<persistence::memory_volume> volume_ =
    std::make_shared<persistence::memory_volume>();
  caf::actor_system_config config_;
  std::unique_ptr<caf::actor_system> system_;
  caf::scheduler::test_coordinator* scheduler_ = nullptr;
  std::unique_ptr<actors::node> node_;
};

} // namespace queen::actors
