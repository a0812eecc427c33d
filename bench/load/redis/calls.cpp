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

struct stream_queue {
  std::string name, payload;
};

/// One connection to Redis. Server errors are thrown.
class stream_client {
public:
  stream_client(connection& wire, const stream_queue& queue)
    : wire_(wire), queue_(queue) {}

  awaitable<void> open(bool creates) {
    if (creates)
      append_command(out_,
                     {"XGROUP", "CREATE", queue_.name, "g", "0", "MKSTREAM"});
    else
      append_command(out_, {"PING"});
    return exchange(1);
  }

  awaitable<void> push(uint64_t count) {
    append_adds(out_, queue_.name, queue_.payload, count);
    return exchange(count);
  }

  awaitable<void> pop(uint64_t count) {
    popped_ = count;
    append_command(out_, {"XREADGROUP", "GROUP", "g", "c", "COUNT",
                          std::to_string(count), "STREAMS", queue_.name, ">"});
    return exchange(1);
  }

  awaitable<void> ack() {
    auto ids = resp::entry_ids(reply_);
    if (ids.size() != popped_)
      throw std::runtime_error("a pop returned fewer messages than requested");
    append_command(out_, {"XACK", queue_.name, "g"}, ids.size());
    for (auto id : ids)
      resp::append_word(out_, id);
    return exchange(1);
  }

private:
  awaitable<void> exchange(size_t replies) {
    co_await wire_.write(out_);
    out_.clear();
    reply_ = co_await resp::read_replies(wire_, replies);
  }

  connection& wire_;
  const stream_queue& queue_;
  std::string out_;
  std::string_view reply_; // the last one
  uint64_t popped_ = 0;
};

class comparison_workload {
public:
  /// Creates the queue, with enough backlog to sustain `messages_per_s`.
  comparison_workload(const settings& config, double messages_per_s)
    : config_(config),
      remaining_(static_cast<uint64_t>(messages_per_s * config.seconds)) {
    queue_ = {fresh_name("in"), payload_of(config.payload_bytes)};
    until_done(config, 1, [this](connection& link) { return fill(link); });
  }

  awaitable<uint64_t> open(connection& link) {
    clients_.try_emplace(&link, link, queue_);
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

  awaitable<uint64_t> consume(connection& link) {
    auto batch = static_cast<uint64_t>(config_.batch);
    // Each worker may have been sent a batch ahead.
    if (remaining_ < batch * (config_.workers + 1))
      throw std::runtime_error("the backlog ran out");
    remaining_ -= batch;
    co_await client_for(link).pop(batch);
    co_await client_for(link).ack();
    co_return batch;
  }

private:
  awaitable<uint64_t> fill(connection& link) {
    constexpr uint64_t batch_size = 500;
    stream_client client{link, queue_};
    co_await client.open(true);
    for (uint64_t sent = 0; sent < remaining_; sent += batch_size)
      co_await client.push(std::min(batch_size, remaining_ - sent));
    co_return 0;
  }

  const settings& config_;
  stream_queue queue_;
  uint64_t remaining_; // of the backlog
  std::map<const connection*, stream_client> clients_;
};

} // namespace

outcome run_redis_pop_ack(const settings& config, const rig& hooks) {
  comparison_workload work{config, acks_per_s_max(config)};
  return work.measure(hooks,
                      [&](connection& link) { return work.consume(link); });
}

outcome run_redis_push(const settings& config, const rig& hooks) {
  comparison_workload work{config, 0};
  return work.measure(hooks, [&](connection& link) -> awaitable<uint64_t> {
    co_await work.client_for(link).push(config.batch);
    co_return config.batch;
  });
}

} // namespace queen::bench
