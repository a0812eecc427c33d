// Messages with a fate of their own: some are done at the first try, some after
// a retry and a failure, some are given up, some fail until the broker gives
// them up.

#include "tests/sim/checkers/effects.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class dead_letters_workload : public workload {
  static constexpr uint32_t workers = 4;

public:
  using workload::workload;

  void prepare() override {
    domain::configure_queue request;
    request.tenant = options_.tenant;
    request.queue = "fragile";
    request.options = {{"retryLimit", false, 3, {}},
                       {"retryDelay", false, 1, {}}};
    in_.insist(request);
  }

  void start() override {
    produce();
    for (uint32_t n = 0; n < workers; ++n)
      work(false);
  }

  complaints check() override {
    work(true);
    until_done();
    std::map<std::string, uint64_t> dead;
    domain::list_dead_letters what;
    what.tenant = options_.tenant;
    what.queue = "fragile";
    for (;;) {
      auto got = in_.insist(what);
      auto reply = std::get_if<domain::dead_letters_reply>(&got);
      if (!reply || reply->messages.empty())
        break;
      for (auto& m : reply->messages)
        ++dead[m.transaction_id];
      // Large ones make a short page.
      what.offset += static_cast<uint32_t>(reply->messages.size());
    }
    std::vector<deed> deeds;
    for (auto& [id, end] : pushed_) {
      bool dies = destiny(id) < 2;
      deeds.push_back(
        {id, dies ? end : fate::refused, {{"its dead letter", dead[id]}}});
    }
    return check_effects(deeds);
  }

private:
  // 0: given up; 1: fails for ever; 2: done after a retry and a failure; else
  // done.
  static uint64_t destiny(const std::string& id) {
    return domain::id_hash(id) % 6;
  }

  client produce() {
    client_scope here{*this};
    while (more()) {
      auto id = fresh_name("f");
      auto what = call(domain::request_kind::push);
      what.pushes.push_back(
        message("fragile", "p" + std::to_string(below(6)), id));
      auto got = co_await in_.ask(std::move(what));
      pushed_[id] = got.end();
      co_await pause(100'000);
    }
  }

  client work(bool last) {
    client_scope here{*this};
    for (int empty = 0; last ? empty < 4 : more();) {
      domain::pop what;
      what.request_id = in_.fresh_uuid();
      what.tenant = options_.tenant;
      what.queue = "fragile";
      what.batch = 1;
      what.lease_seconds = 2;
      what.wait = true;
      what.timeout_ms = 1000;
      auto got = co_await in_.ask(std::move(what));
      auto reply = got.as<domain::pop_reply>();
      if (!reply || reply->partitions.empty()) {
        empty += reply != nullptr;
        co_await in_.sleep(second / 2);
        continue;
      }
      empty = 0;
      auto& p = reply->partitions[0];
      domain::ack_item item;
      item.transaction_id = p.messages.at(0).transaction_id;
      item.partition = p.id;
      item.lease_id = to_string(reply->lease_id);
      auto fate = destiny(item.transaction_id);
      auto tries = fate == 2 ? tried_[item.transaction_id]++ : 2;
      item.status = fate == 0                 ? domain::ack_status::dlq
                    : fate == 1 || tries == 1 ? domain::ack_status::failed
                    : tries == 0              ? domain::ack_status::retry
                                              : domain::ack_status::completed;
      auto ack = call(domain::request_kind::ack);
      ack.acks.push_back(std::move(item));
      co_await in_.ask(std::move(ack));
    }
  }

  std::map<std::string, fate> pushed_;
  std::map<std::string, int> tried_;
};

} // namespace

std::unique_ptr<workload> dead_letters(world& in,
                                       const workload_options& what) {
  return std::make_unique<dead_letters_workload>(in, what);
}

} // namespace queen::sim
