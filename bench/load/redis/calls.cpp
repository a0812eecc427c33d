// Redis Streams with a consumer group. A queue is a single stream, which is the
// fastest layout but gives no per-entity ordering.

#include "bench/load/redis/resp.hpp"
#include "bench/load/redis/scenarios.hpp"

#include <algorithm>
#include <map>
#include <stdexcept>

namespace queen::bench {

namespace {

using resp::append_adds;
using resp::append_command;

/// Messages are consumed from `in`; a step pushes its output to `out`.
struct queue_pair {
  std::string in, out, payload;
};

/// One connection to Redis. Server errors are thrown.
class stream_client {
public:
  stream_client(connection& wire, const queue_pair& queues)
    : wire_(wire), queues_(queues) {}

  awaitable<void> open(bool creates) {
    if (creates)
      append_command(out_,
                     {"XGROUP", "CREATE", queues_.in, "g", "0", "MKSTREAM"});
    else
      append_command(out_, {"PING"});
    return exchange(1);
  }

  awaitable<void> push(uint64_t count) {
    append_adds(out_, queues_.in, queues_.payload, count);
    return exchange(count);
  }

  awaitable<void> pop(uint64_t count) {
    popped_ = count;
    append_command(out_, {"XREADGROUP", "GROUP", "g", "c", "COUNT",
                          std::to_string(count), "STREAMS", queues_.in, ">"});
    return exchange(1);
  }

  awaitable<void> commit(uint64_t pushes) {
    auto ids = resp::entry_ids(reply_);
    if (ids.size() != popped_)
      throw std::runtime_error("a pop returned fewer messages than requested");
    if (pushes > 0)
      append_command(out_, {"MULTI"});
    append_command(out_, {"XACK", queues_.in, "g"}, ids.size());
    for (auto id : ids)
      resp::append_word(out_, id);
    if (pushes == 0)
      return exchange(1);
    append_adds(out_, queues_.out, queues_.payload, pushes);
    append_command(out_, {"EXEC"});
    return exchange(pushes + 3);
  }

  awaitable<void> wait() {
    append_command(out_,
                   {"XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "BLOCK",
                    "60000", "NOACK", "STREAMS", queues_.in, ">"});
    return exchange(1);
  }

private:
  awaitable<void> exchange(size_t replies) {
    co_await wire_.write(out_);
    out_.clear();
    reply_ = co_await resp::read_replies(wire_, replies);
  }

  connection& wire_;
  const queue_pair& queues_;
  std::string out_;
  std::string_view reply_; // the last one
  uint64_t popped_ = 0;
};

class comparison_workload {
public:
  /// Creates the queues, with enough backlog to sustain `messages_per_s`.
  comparison_workload(const settings& config, double messages_per_s)
    : config_(config),
      remaining_(static_cast<uint64_t>(messages_per_s * config.seconds)) {
    queues_ = {fresh_name("in"), fresh_name("out"),
               payload_of(config.payload_bytes)};
    until_done(config, 1, [this](connection& link) { return fill(link); });
  }

  awaitable<uint64_t> open(connection& link) {
    clients_.try_emplace(&link, link, queues_);
    co_await client_for(link).open(false);
    co_return 0;
  }
  stream_client& client_for(connection& link) { return clients_.at(&link); }

  outcome measure(const rig& hooks, const step& operation) {
    outcome out;
    closed_loop(config_, hooks, out, operation,
                [this](connection& link) { return open(link); });
    return out;
  }

  awaitable<uint64_t> consume(connection& link, uint64_t pushes) {
    auto batch = static_cast<uint64_t>(config_.batch);
    // Each worker may have been sent a batch ahead.
    if (remaining_ < batch * (config_.workers + 1))
      throw std::runtime_error("the backlog ran out");
    remaining_ -= batch;
    co_await client_for(link).pop(batch);
    co_await client_for(link).commit(pushes);
    co_return batch;
  }

private:
  awaitable<uint64_t> fill(connection& link) {
    constexpr uint64_t batch_size = 500;
    stream_client client{link, queues_};
    co_await client.open(true);
    for (uint64_t sent = 0; sent < remaining_; sent += batch_size)
      co_await client.push(std::min(batch_size, remaining_ - sent));
    co_return 0;
  }

  const settings& config_;
  queue_pair queues_;
  uint64_t remaining_; // of the backlog
  std::map<const connection*, stream_client> clients_;
};

} // namespace

outcome run_redis_txn(const settings& config, const rig& hooks) {
  comparison_workload work{config, steps_per_s_max * config.batch};
  return work.measure(
    hooks, [&](connection& link) { return work.consume(link, config.batch); });
}

outcome run_redis_pop_ack(const settings& config, const rig& hooks) {
  comparison_workload work{config, acks_per_s_max};
  return work.measure(hooks,
                      [&](connection& link) { return work.consume(link, 0); });
}

outcome run_redis_push(const settings& config, const rig& hooks) {
  comparison_workload work{config, 0};
  return work.measure(hooks, [&](connection& link) -> awaitable<uint64_t> {
    co_await work.client_for(link).push(config.batch);
    co_return config.batch;
  });
}

outcome run_redis_longpoll(const settings& config, const rig& hooks) {
  comparison_workload work{config, 0};
  return ping_loop(
    config, hooks,
    [&](connection& link) { return work.client_for(link).push(1); },
    [&](connection& link) { return work.client_for(link).wait(); },
    [&](connection& link) { return work.open(link); });
}

} // namespace queen::bench
