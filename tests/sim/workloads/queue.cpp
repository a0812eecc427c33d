// A queue with two consumer groups. One works under leases: its workers pop,
// acknowledge all or some of the batch, are slow, prolong their lease, or die
// with the batch in their hands. The other is content with each message once at
// most. In a rush messages come to one partition side by side, and somebody
// waits for each.

#include "tests/sim/checkers/deliveries.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class queue_workload : public workload {
  static constexpr uint32_t partitions = 3, producers = 2, workers = 4;

public:
  queue_workload(world& in, const workload_options& what, bool rush)
    : workload(in, what), rush_(rush),
      lease_seconds_(what.long_leases ? 20 : 2) {}

  void start() override {
    for (uint32_t n = 0; n < (rush_ ? 2 : 1) * producers; ++n)
      produce();
    for (uint32_t n = 0; n < workers; ++n)
      work();
    for (uint32_t n = 0; n < 2; ++n)
      glance();
  }

  complaints check() override {
    // What the workers left, one more takes.
    finish();
    until_done();
    complaints out;
    for (uint32_t p = 0; p < partitions; ++p) {
      auto name = "p" + std::to_string(p);
      auto whole = read_back("queue", name);
      add(out, check_partition(name, pushes_[name], {}, whole));
      delivery_rules rules;
      rules.drift_ppm = 1000;
      rules.all_below = whole.records.size();
      add(out, check_deliveries(name, deliveries_[name], acks_[name], rules));
      for (auto& [offset, id] : received_[name])
        if (offset >= whole.records.size() || whole.records[offset].id != id)
          out.push_back(name + ": " + id + " was delivered as offset " +
                        std::to_string(offset) + ", where it is not");
      for (auto& [offset, times] : glanced_[name])
        if (times > 1)
          out.push_back(name + ": offset " + std::to_string(offset) +
                        " was acknowledged by the pop and came again");
    }
    return out;
  }

private:
  struct batch {
    std::string partition;
    domain::partition_id id;
    std::vector<std::pair<uint64_t, std::string>> messages;
    size_t delivery; // its number in deliveries_
  };

  client produce() {
    client_scope here{*this};
    while (more()) {
      auto where = "p" + std::to_string(rush_ ? 0 : below(partitions));
      auto id = fresh_name("m");
      auto what = call(domain::request_kind::push);
      what.pushes.push_back(message("queue", where, id));
      auto got = co_await in_.ask(std::move(what));
      push_call made{got.when, got.end(), {{id, 0, false}}};
      if (auto reply = got.as<domain::transaction_reply>();
          reply && made.end == fate::done)
        made.items[0].offset = reply->pushes.at(0).offset;
      pushes_[where].push_back(std::move(made));
      bool rests = rush_ && below(10) == 0;
      co_await pause(rests ? 3'000'000 : rush_ ? 2'000 : 100'000);
    }
  }

  domain::pop pop() {
    domain::pop what;
    what.request_id = in_.fresh_uuid();
    what.tenant = options_.tenant;
    what.queue = "queue";
    what.group = "g";
    what.mode = domain::subscription_mode::all;
    what.batch = 1 + static_cast<uint32_t>(below(5));
    what.partitions = 1 + static_cast<uint32_t>(below(2));
    what.lease_seconds = lease_seconds_;
    what.wait = rush_ || below(2) == 0;
    what.timeout_ms = in_.calm(in_.now_us()) ? 5000 : 1000;
    if (below(4) == 0)
      what.partition = "p" + std::to_string(below(partitions));
    return what;
  }

  client glance() {
    client_scope here{*this};
    while (more()) {
      auto what = pop();
      what.group = "glance";
      what.auto_ack = true;
      auto got = co_await in_.ask(std::move(what));
      if (auto reply = got.as<domain::pop_reply>())
        for (auto& p : reply->partitions)
          for (auto& m : p.messages) {
            ++glanced_[p.partition][m.offset];
            received_[p.partition].emplace(m.offset, m.transaction_id);
          }
      co_await pause(rush_ ? 1'000 : 300'000);
    }
  }

  std::vector<batch> record(const heard& got) {
    std::vector<batch> out;
    auto reply = got.as<domain::pop_reply>();
    if (!reply)
      return out;
    for (auto& p : reply->partitions) {
      auto& all = deliveries_[p.partition];
      batch b{p.partition, p.id, {}, all.size()};
      delivery d;
      d.when = got.when;
      d.lease = to_string(reply->lease_id);
      d.lease_us = int64_t{lease_seconds_} * second;
      for (auto& m : p.messages) {
        d.offsets.push_back(m.offset);
        received_[p.partition].emplace(m.offset, m.transaction_id);
        b.messages.emplace_back(m.offset, std::string{m.transaction_id});
      }
      all.push_back(std::move(d));
      out.push_back(std::move(b));
    }
    return out;
  }

  client work() {
    client_scope here{*this};
    while (more()) {
      auto got = co_await in_.ask(pop());
      auto batches = record(got);
      auto mood = below(rush_ ? 100 : 10);
      if (mood == 0 && !options_.long_leases) // it dies
        continue;
      if (mood == 1) { // it is slow; its lease may run out
        if (!batches.empty() && below(2))
          prolong(batches);
        co_await pause(3 * second);
      }
      for (auto& b : batches) {
        auto lease = deliveries_[b.partition][b.delivery].lease;
        auto some = 1 + below(b.messages.size());
        co_await in_.sleep(0);
        acknowledge(b, lease, some - 1);
        co_await pause(rush_ ? 500 : 20'000);
        if (some < b.messages.size() && below(4) != 0)
          acknowledge(b, lease, b.messages.size() - 1);
      }
      co_await pause(rush_ ? 500 : 100'000);
    }
  }

  client prolong(std::vector<batch> batches) {
    client_scope here{*this};
    domain::extend_lease what;
    what.tenant = options_.tenant;
    what.lease_id =
      deliveries_[batches[0].partition][batches[0].delivery].lease;
    what.seconds = lease_seconds_;
    auto got = co_await in_.ask(std::move(what));
    auto reply = got.as<domain::extend_reply>();
    if (!reply || reply->renewed != batches.size())
      co_return;
    for (auto& b : batches) {
      auto& d = deliveries_[b.partition][b.delivery];
      d.lease_us =
        got.when.asked - d.when.asked + int64_t{lease_seconds_} * second;
    }
  }

  client acknowledge(batch b, std::string lease, size_t upto) {
    client_scope here{*this};
    auto& [offset, id] = b.messages[upto];
    if (upto + 1 == b.messages.size())
      deliveries_[b.partition][b.delivery].given_up = in_.now_us();
    domain::ack_item item;
    item.transaction_id = id;
    item.partition = b.id;
    item.group = "g";
    item.lease_id = lease;
    item.through = has_exact_acks();
    auto what = call(domain::request_kind::ack);
    what.acks.push_back(std::move(item));
    // It counts from now: the answer only says what became of it.
    auto number = acks_[b.partition].size();
    acks_[b.partition].push_back(
      {{in_.now_us(), never}, fate::unknown, offset});
    auto got = co_await in_.ask(std::move(what));
    auto& made = acks_[b.partition][number];
    made.when = got.when;
    made.end = got.end();
    if (auto reply = got.as<domain::transaction_reply>())
      made.end = reply->acks.at(0).success ? fate::done : fate::refused;
  }

  client finish() {
    client_scope here{*this};
    // Also what was on its way to somebody whose node died.
    auto patience = options_.long_leases ? lease_seconds_ + 4 : 4;
    for (uint32_t empty = 0; empty < patience;) {
      auto what = pop();
      what.batch = 200;
      what.partitions = partitions;
      what.partition.reset();
      auto got = co_await in_.ask(std::move(what));
      auto batches = record(got);
      if (got.as<domain::pop_reply>())
        empty = batches.empty() ? empty + 1 : 0;
      for (auto& b : batches)
        acknowledge(b, deliveries_[b.partition][b.delivery].lease,
                    b.messages.size() - 1);
      co_await in_.sleep(second);
    }
  }

  const bool rush_;
  const uint32_t lease_seconds_;
  std::map<std::string, std::vector<push_call>> pushes_;
  std::map<std::string, std::vector<delivery>> deliveries_;
  std::map<std::string, std::vector<completion>> acks_;
  std::map<std::string, std::map<uint64_t, int>> glanced_;
  std::map<std::string, std::set<std::pair<uint64_t, std::string>>> received_;
};

} // namespace

std::unique_ptr<workload> queues(world& in, const workload_options& what) {
  return std::make_unique<queue_workload>(in, what, false);
}

std::unique_ptr<workload> rushes(world& in, const workload_options& what) {
  return std::make_unique<queue_workload>(in, what, true);
}

} // namespace queen::sim
