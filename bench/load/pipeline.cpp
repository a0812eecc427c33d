// Events go through four queues, partition by partition, each hop one
// transaction that acks and pushes. At the end everything in the last queue is
// read by offset: each event must be there once, in the order in which its
// partition's source sent it.

#include "bench/load/scenario.hpp"

#include <algorithm>
#include <charconv>
#include <deque>
#include <set>
#include <stdexcept>

namespace queen::bench {

namespace {

constexpr int queues = 4;
constexpr int readers = 8;

// What one partition of the last queue has shown so far.
struct sequence {
  uint64_t next = 0;
  std::set<uint64_t> missing;
};

class pipeline {
public:
  pipeline(const settings& s, outcome& out)
    : s_(s), out_(out), payload_(payload_of(s.payload_bytes)),
      sources_(std::min<uint64_t>(8, s.partitions)), sent_(s.partitions),
      producing_(sources_) {
    auto name = fresh_name("stage");
    for (int i = 0; i < queues; ++i)
      queue_.push_back(name + "-" + std::to_string(i + 1));
  }

  void run(const rig& watch);
  void verify();

private:
  awaitable<void> produce(connection& c, uint64_t source);
  awaitable<void> pass_on(connection& c, int stage);
  uint64_t write_step(std::string& body, std::string_view popped, int stage);
  awaitable<void> read_back(connection& c, uint64_t partition);
  void look_at(sequence& seen, std::string_view id, const std::string& name);

  const settings& s_;
  outcome& out_;
  std::string payload_;
  std::vector<std::string> queue_;
  uint64_t sources_;
  std::vector<uint64_t> sent_; // by partition
  clock::time_point start_;
  uint64_t total_ = 0; // sent
  uint64_t producing_;
  uint64_t verified_ = 0, duplicates_ = 0, disorder_ = 0, gaps_ = 0;
};

// A source has its own partitions and one call at a time, so that each
// partition's events are in order. It sends what is due of its share until the
// time is up: a node that falls behind shows a lower rate.
awaitable<void> pipeline::produce(connection& c, uint64_t source) {
  constexpr auto pause = std::chrono::milliseconds(10);
  std::string body;
  uint64_t sent = 0;
  auto partition = source;
  while (seconds_since(start_) < s_.seconds) {
    auto due = static_cast<uint64_t>(seconds_since(start_) * s_.rate /
                                     static_cast<double>(sources_));
    if (sent == due) {
      co_await sleep_until(clock::now() + pause);
      continue;
    }
    body.assign("{\"items\":[");
    for (int i = 0; i < s_.batch && sent < due; ++i, ++sent) {
      if (i)
        body.push_back(',');
      auto name = std::to_string(partition);
      append_item(body, queue_[0], name, payload_,
                  name + "-" + std::to_string(sent_[partition]++));
      partition += sources_;
      if (partition >= s_.partitions)
        partition = source;
    }
    body.append("]}");
    expect(co_await c.post("/api/v1/push", body), 201, "\"queued\"");
  }
  total_ += sent;
  --producing_;
}

// One transaction for the whole of a pop: it acks each message and pushes it to
// the same partition of the next queue, under the same id.
uint64_t pipeline::write_step(std::string& body, std::string_view popped,
                              int stage) {
  uint64_t count = 0;
  std::string pushes;
  body.assign("{\"operations\":[");
  // Behind the answer's own fields, which have the same names.
  for (auto at = popped.find("\"messages\":[");;) {
    auto id = next_field(popped, "\"transactionId\":\"", at);
    if (id.empty())
      break;
    auto partition_id = next_field(popped, "\"partitionId\":\"", at);
    auto partition = next_field(popped, "\"partition\":\"", at);
    auto lease = next_field(popped, "\"leaseId\":\"", at);
    body.append("{\"type\":\"ack\",\"transactionId\":\"").append(id);
    body.append("\",\"partitionId\":\"").append(partition_id);
    body.append("\",\"consumerGroup\":\"bench\",\"leaseId\":\"");
    body.append(lease).append("\"},");
    if (count++)
      pushes.push_back(',');
    append_item(pushes, queue_[stage + 1], partition, payload_, id);
  }
  body.append("{\"type\":\"push\",\"items\":[").append(pushes).append("]}]}");
  return count;
}

awaitable<void> pipeline::pass_on(connection& c, int stage) {
  auto path = "/api/v1/pop/queue/" + queue_[stage] +
              "?consumerGroup=bench&subscriptionMode=all&wait=true&timeout=500"
              "&partitions=64&batch=" +
              std::to_string(s_.batch);
  std::string body;
  while (producing_ > 0 || out_.operations < total_) {
    auto began = clock::now();
    auto got = co_await c.get(path);
    if (got.status == 204)
      continue;
    expect(got, 200, "\"messages\":[{");
    auto count = write_step(body, got.body, stage);
    expect(co_await c.post("/api/v1/transaction", body), 200,
           "\"success\":true");
    out_.messages += count;
    out_.latency.add(micros(clock::now() - began));
    if (stage == queues - 2)
      out_.operations += count;
  }
}

void pipeline::run(const rig& watch) {
  asio::io_context io{1};
  std::deque<connection> all;
  auto connected = [&]() -> connection& {
    return all.emplace_back(io, s_.nodes.front());
  };
  watch.begin();
  start_ = clock::now();
  for (uint64_t i = 0; i < sources_; ++i)
    spawn(io, produce(connected(), i));
  for (int i = 0; i < s_.workers; ++i)
    spawn(io, pass_on(connected(), i % (queues - 1)));
  io.run();
  out_.seconds = seconds_since(start_);
  watch.end();
}

// -- the verifier -------------------------------------------------------------

void pipeline::look_at(sequence& seen, std::string_view id,
                       const std::string& name) {
  uint64_t number = 0;
  auto begin = id.data() + name.size() + 1;
  if (id.substr(0, name.size()) != name || id.size() <= name.size() + 1 ||
      std::from_chars(begin, id.data() + id.size(), number).ptr !=
        id.data() + id.size())
    throw std::runtime_error("partition " + name + " holds " + std::string{id});
  ++verified_;
  if (number < seen.next) {
    ++(seen.missing.erase(number) ? disorder_ : duplicates_);
    return;
  }
  for (; seen.next < number; ++seen.next)
    seen.missing.insert(seen.next);
  ++seen.next;
}

awaitable<void> pipeline::read_back(connection& c, uint64_t partition) {
  auto name = std::to_string(partition);
  sequence seen;
  for (auto& id : co_await read_ids(c, queue_.back(), name))
    look_at(seen, id, name);
  gaps_ += seen.missing.size();
  if (seen.next < sent_[partition])
    gaps_ += sent_[partition] - seen.next;
}

void pipeline::verify() {
  uint64_t next = 0;
  until_done(s_, readers, [&](connection& c) -> awaitable<uint64_t> {
    if (next == s_.partitions)
      co_return 0;
    auto partition = next++;
    if (sent_[partition] > 0)
      co_await read_back(c, partition);
    co_return 1;
  });
  out_.extra["verified"] = static_cast<double>(verified_);
  if (duplicates_ + disorder_ + gaps_ > 0)
    throw std::runtime_error(std::to_string(duplicates_) + " duplicates, " +
                             std::to_string(gaps_) + " gaps and " +
                             std::to_string(disorder_) + " out of order, of " +
                             std::to_string(total_));
}

} // namespace

outcome run_pipeline(const settings& s, const rig& watch) {
  outcome out;
  pipeline all{s, out};
  all.run(watch);
  all.verify();
  return out;
}

} // namespace queen::bench
