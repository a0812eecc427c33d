// The C++ library's worker, and the plain pop, get and commit loop that it
// replaces. Each message updates its partition's state and pushes one message.

#include "bench/load/scenario.hpp"

#include <queen/worker.hpp>

#include <atomic>
#include <future>

namespace queen::bench {

namespace {

/// A queue with `count` messages, spread evenly over its partitions.
class counting_job {
public:
  explicit counting_job(const settings& options)
    : broker{"http://" + options.nodes.front().host + ":" +
             std::to_string(options.nodes.front().port)},
      messages_(options.count) {
    constexpr size_t push_batch_size = 1000;
    std::vector<sdk::new_message> batch;
    for (uint64_t number = 0; number < messages_; ++number) {
      auto& item = batch.emplace_back();
      item.data = std::to_string(number);
      item.partition = "p" + std::to_string(number % options.partitions);
      if (batch.size() == push_batch_size || number + 1 == messages_)
        broker.push(input, std::exchange(batch, {}));
    }
  }

  /// `consume` returns the time of its last commit, because a worker takes a
  /// while to stop. Checks that it counted every message once.
  outcome measure(const rig& watch,
                  const std::function<clock::time_point()>& consume) const {
    outcome out;
    watch.begin();
    const auto start = clock::now();
    out.seconds = std::chrono::duration<double>(consume() - start).count();
    watch.end();
    for (auto page = broker.get_prefix(state, "p"); !page.empty();
         page = broker.get_prefix(state, "p", page.back().key))
      for (const auto& row : page)
        out.messages += std::stoull(row.value);
    if (out.messages != messages_)
      throw std::runtime_error("the state does not match the input");
    out.operations = out.messages;
    return out;
  }

  const sdk::client broker;
  const std::string input_name = fresh_name("in"), state = fresh_name("counts");
  const sdk::queue input{input_name, {.delivery_limit = 5}};
  const sdk::queue output{fresh_name("out")};

private:
  uint64_t messages_;
};

void consume_one_by_one(const counting_job& job) {
  for (;;) {
    const auto batch =
      job.broker.pop(job.input_name, {.group = "bench", .from = "all"});
    if (batch.empty())
      return;
    const auto& input = batch.front();
    const auto row = job.broker.get(job.state, input.partition);
    const auto count = (row ? std::stoull(row->value) : 0) + 1;
    sdk::new_message output;
    output.data = input.data;
    output.partition = input.partition;
    sdk::transaction changes;
    changes.ack(input)
      .put(job.state, input.partition, std::to_string(count), sdk::forever,
           row ? row->version : 0)
      .push(job.output, output);
    if (!job.broker.commit(changes).committed)
      throw std::runtime_error("the state changed under a lease");
  }
}

} // namespace

outcome run_sdk_worker(const settings& s, const rig& watch) {
  const counting_job job{s};
  std::stop_source done;
  std::atomic<uint64_t> committed{0};
  clock::time_point last_commit;
  sdk::worker_options options;
  options.group = "bench";
  options.state = sdk::state_options{job.state, sdk::forever, "0"};
  options.concurrency = s.workers;
  options.batch = s.batch;
  options.handle_signals = false;
  options.on_event = [&](const sdk::worker_event& event) {
    if (event.type == sdk::worker_event::kind::committed &&
        ++committed == s.count) {
      last_commit = clock::now();
      done.request_stop();
    }
  };
  auto count = [&](const sdk::message& input, sdk::step& step) {
    step.set_state(std::to_string(std::stoull(step.state().value()) + 1));
    step.push(job.output, {input.data});
  };
  return job.measure(watch, [&] {
    sdk::worker{job.broker, job.input, options, count}.run(done.get_token());
    return last_commit;
  });
}

outcome run_sdk_loop(const settings& s, const rig& watch) {
  const counting_job job{s};
  return job.measure(watch, [&] {
    std::vector<std::future<void>> loops;
    for (int i = 0; i < s.workers; ++i)
      loops.push_back(
        std::async(std::launch::async, consume_one_by_one, std::cref(job)));
    for (auto& loop : loops)
      loop.get();
    return clock::now();
  });
}

} // namespace queen::bench
