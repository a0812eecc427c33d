// The Redis side of the `steps` and `guide` scenarios, in the fastest form that
// is still atomic and durable: one round trip per request, and one stream per
// queue. Unlike Queen, it checks no lease and keeps no order per entity.

#include "bench/load/guide.hpp"
#include "bench/load/redis/resp.hpp"
#include "bench/load/redis/scenarios.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>

namespace queen::bench {

namespace {

/// Workers that read a stream, each read pipelined behind the previous commit.
class stream_workload {
public:
  /// Appends the commands that commit a batch, and returns their number.
  using commit_writer =
    std::function<size_t(std::string& request, std::string_view batch,
                         const std::vector<std::string_view>& ids)>;

  stream_workload(const settings& config, uint64_t messages_per_step,
                  uint64_t steps)
    : config_(config), stream_(fresh_name("in")),
      messages_per_step_(messages_per_step),
      messages_per_request_(messages_per_step * config.steps),
      backlog_steps_(steps) {
    resp::append_command(read_, {"XREADGROUP", "GROUP", "g", "c", "COUNT",
                                 std::to_string(messages_per_request_),
                                 "STREAMS", stream_, ">"});
  }

  const std::string& stream() const { return stream_; }

  /// Runs one command on a new connection, and returns its reply.
  std::string execute(std::initializer_list<std::string_view> words) {
    std::string reply;
    request_.clear();
    resp::append_command(request_, words);
    until_done(config_, 1, [&](connection& link) -> awaitable<uint64_t> {
      co_await link.write(request_);
      reply = co_await resp::read_replies(link, 1);
      co_return 0;
    });
    return reply;
  }

  void fill(const std::function<std::string(uint64_t number)>& payload) {
    constexpr uint64_t per_request = 500;
    execute({"XGROUP", "CREATE", stream_, "g", "0", "MKSTREAM"});
    const auto backlog = backlog_steps_ * messages_per_step_;
    uint64_t number = 0;
    until_done(config_, 1, [&](connection& link) -> awaitable<uint64_t> {
      const auto count = std::min(per_request, backlog - number);
      request_.clear();
      for (const auto end = number + count; number < end; ++number)
        resp::append_adds(request_, stream_, payload(number), 1);
      co_await link.write(request_);
      co_await resp::read_replies(link, count);
      co_return count;
    });
  }

  /// The replies to a commit must contain the number of its messages.
  outcome measure(const rig& hooks, const commit_writer& write_commit) {
    outcome out;
    closed_loop(
      config_, hooks, out,
      [&](connection& link) { return commit_and_read(link, write_commit); },
      [&](connection& link) { return open(link); });
    out.count_steps(out.messages / messages_per_step_, backlog_steps_);
    return out;
  }

private:
  struct worker {
    std::string request;
    std::string_view batch; // valid until the connection's next read
  };

  awaitable<uint64_t> open(connection& link) {
    co_await link.write(read_);
    workers_[&link].batch = co_await resp::read_replies(link, 1);
    co_return 0;
  }

  awaitable<uint64_t> commit_and_read(connection& link,
                                      const commit_writer& write_commit) {
    auto& [request, batch] = workers_.at(&link);
    const auto ids = resp::entry_ids(batch);
    if (ids.size() != messages_per_request_)
      throw std::runtime_error("the backlog ran out");
    request.clear();
    const auto commands = write_commit(request, batch, ids);
    co_await link.write(request.append(read_));
    const auto replies = co_await resp::read_replies(link, commands);
    if (replies.find(fmt::format(":{}\r\n", ids.size())) == replies.npos)
      throw std::runtime_error("a commit did not apply all its messages");
    batch = co_await resp::read_replies(link, 1);
    co_return ids.size();
  }

  const settings& config_;
  std::string stream_, read_, request_;
  uint64_t messages_per_step_, messages_per_request_, backlog_steps_;
  std::map<const connection*, worker> workers_;
};

// MULTI cannot make writes depend on the marker, so this needs a script. The
// script also computes the balance, which spares Redis a read of the state.
// ARGV: the marker's TTL, the reminders' time and the cents, then the entry id,
// payment id and customer of each step.
constexpr std::string_view billing_script = R"(
local call, input, receipts, reminders = redis.call, KEYS[1], KEYS[2], KEYS[3]
local ids, timers, applied = {}, {}, 0
for i = 4, #ARGV, 3 do
  local payment = ARGV[i + 1]
  ids[#ids + 1] = ARGV[i]
  if call('SET', input .. ':once:' .. payment, '1', 'NX', 'EX', ARGV[1]) then
    local balance = call('INCRBY', input .. ':' .. ARGV[i + 2], ARGV[3])
    call('XADD', receipts, '*', 'paymentId', payment, 'balance', balance)
    applied = applied + 1
    timers[2 * applied - 1], timers[2 * applied] = ARGV[2], payment
  end
end
if applied > 0 then call('ZADD', reminders, unpack(timers)) end
call('XACK', input, 'g', unpack(ids))
return applied
)";

} // namespace

outcome run_redis_steps(const settings& config, const rig& hooks) {
  stream_workload work{config, static_cast<uint64_t>(config.batch),
                       backlog_steps(config)};
  const auto output = fresh_name("out");
  const auto payload = payload_of(config.payload_bytes);
  work.fill([&](uint64_t) -> const std::string& { return payload; });
  // No step can fail, so all steps of a request share one MULTI and one XACK.
  return work.measure(hooks, [&](std::string& request, std::string_view,
                                 const std::vector<std::string_view>& ids) {
    resp::append_command(request, {"MULTI"});
    resp::append_command(request, {"XACK", work.stream(), "g"}, ids.size());
    for (auto id : ids)
      resp::append_word(request, id);
    resp::append_adds(request, output, payload, ids.size());
    resp::append_command(request, {"EXEC"});
    return ids.size() + 3;
  });
}

outcome run_redis_guide(const settings& config, const rig& hooks) {
  stream_workload work{config, 1, guide::backlog(config)};
  work.fill(
    [&](uint64_t number) { return guide::payment_json(config, number); });
  constexpr size_t sha_begin = std::string_view{"$40\r\n"}.size();
  const auto sha =
    work.execute({"SCRIPT", "LOAD", billing_script}).substr(sha_begin, 40);
  const auto receipts = fresh_name("receipts");
  const auto reminders = fresh_name("reminders");
  const auto ttl = std::to_string(guide::marker_ttl_s);
  const auto cents = std::to_string(guide::cents);
  return work.measure(hooks, [&](std::string& request, std::string_view batch,
                                 const std::vector<std::string_view>& ids) {
    const auto due = std::chrono::system_clock::now().time_since_epoch() +
                     std::chrono::seconds{guide::reminder_delay_s};
    resp::append_command(request,
                         {"EVALSHA", sha, "3", work.stream(), receipts,
                          reminders, ttl, std::to_string(micros(due) / 1000),
                          cents},
                         3 * ids.size());
    size_t position = 0;
    for (auto id : ids) {
      const auto payment = guide::read_payment(batch, position);
      for (auto word : {id, payment.id, payment.customer})
        resp::append_word(request, word);
    }
    return size_t{1};
  });
}

} // namespace queen::bench
