#include "bench/others/others.hpp"

#include <algorithm>
#include <stdexcept>

namespace queen::bench {

namespace {

struct other_system {
  other_client_ptr (*connect)(connection&, const queue_pair&);
  double backlog; // of what Queen gets: slower ones would take minutes to fill
};

const other_system& system_named(const std::string& name) {
  static const std::map<std::string, other_system> all{
    {"redis", {redis_client, 1}},
    {"postgres", {postgres_client, .25}},
    {"nats", {nats_client, .25}},
    {"rabbitmq", {rabbitmq_client, .125}}};
  auto found = all.find(name);
  if (found == all.end())
    throw std::runtime_error("--system is redis, postgres, nats or rabbitmq");
  return found->second;
}

class other_work {
public:
  /// Creates the queues, with a backlog for so many messages a second.
  other_work(const settings& s, double messages_per_s)
    : s_(s), system_(system_named(s.system)),
      left_(
        static_cast<uint64_t>(messages_per_s * s.seconds * system_.backlog)) {
    queues_ = {fresh_name("in"), fresh_name("out"),
               payload_of(s.payload_bytes)};
    until_done(s, 1, [this](connection& c) { return fill(c); });
  }

  awaitable<uint64_t> open(connection& c) {
    clients_[&c] = system_.connect(c, queues_);
    co_await on(c).open(false);
    co_return 0;
  }
  other_client& on(connection& c) { return *clients_.at(&c); }

  outcome measure(const rig& watch, const step& what) {
    outcome out;
    closed_loop(s_, watch, out, what,
                [this](connection& c) { return open(c); });
    return out;
  }

  awaitable<uint64_t> consume(connection& c, uint64_t pushes) {
    auto batch = static_cast<uint64_t>(s_.batch);
    // Each worker may have been sent a batch ahead.
    if (left_ < batch * (s_.workers + 1))
      throw std::runtime_error("the backlog ran out");
    left_ -= batch;
    co_await on(c).pop(batch);
    co_await on(c).commit(pushes);
    co_return batch;
  }

private:
  awaitable<uint64_t> fill(connection& c) {
    constexpr uint64_t at_once = 500;
    auto client = system_.connect(c, queues_);
    co_await client->open(true);
    for (uint64_t sent = 0; sent < left_; sent += at_once)
      co_await client->push(std::min(at_once, left_ - sent));
    co_return 0;
  }

  const settings& s_;
  const other_system& system_;
  queue_pair queues_;
  uint64_t left_; // of the backlog
  std::map<const connection*, other_client_ptr> clients_;
};

} // namespace

outcome run_other_txn(const settings& s, const rig& watch) {
  other_work work{s, steps_per_s_max * s.batch};
  return work.measure(watch,
                      [&](connection& c) { return work.consume(c, s.batch); });
}

outcome run_other_pop_ack(const settings& s, const rig& watch) {
  other_work work{s, acks_per_s_max};
  return work.measure(watch, [&](connection& c) { return work.consume(c, 0); });
}

outcome run_other_push(const settings& s, const rig& watch) {
  other_work work{s, 0};
  return work.measure(watch, [&](connection& c) -> awaitable<uint64_t> {
    co_await work.on(c).push(s.batch);
    co_return s.batch;
  });
}

outcome run_other_longpoll(const settings& s, const rig& watch) {
  other_work work{s, 0};
  return ping_loop(
    s, watch, [&](connection& c) { return work.on(c).push(1); },
    [&](connection& c) { return work.on(c).wait(); },
    [&](connection& c) { return work.open(c); });
}

} // namespace queen::bench
