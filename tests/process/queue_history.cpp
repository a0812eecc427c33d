#include "tests/process/histories.hpp"

#include <catch2/catch.hpp>

namespace queen::test {

namespace {

// Longer than an election: the next leader must know of it.
constexpr int lease_seconds = 3;

std::string in_quotes(const std::string& text) {
  return '"' + text + '"';
}

} // namespace

void queue_history::produce(caller& me) {
  while (!me.over()) {
    auto n = pushed_++;
    // The checkers compare each delivery with all others of its partition.
    auto where = "p" + std::to_string(n / 400 * 2 + me.below(2));
    auto id = "m" + std::to_string(n);
    auto body = R"({"items":[{"queue":"work","partition":)" + in_quotes(where) +
                R"(,"transactionId":)" + in_quotes(id) + R"(,"payload":1}]})";
    auto end = sim::fate::unknown;
    while (end == sim::fate::unknown && !me.over()) {
      auto got = me.post("/api/v1/push", body);
      sim::push_call made{got.when, end = got.end, {{id}}};
      if (end == sim::fate::done) {
        made.items[0].offset = got.body[0]["offset"].GetUint64();
        made.items[0].duplicate = got.body[0]["status"] == "duplicate";
      }
      std::lock_guard lock{mutex_};
      pushes_[where].push_back(std::move(made));
    }
    me.pause(20);
  }
}

std::vector<queue_history::batch> queue_history::pop(caller& me) {
  auto got = me.get("/api/v1/pop/queue/work?consumerGroup=g&wait=true"
                    "&subscriptionMode=all&timeout=500&partitions=2&batch=" +
                    std::to_string(1 + me.below(8)) +
                    "&leaseSeconds=" + std::to_string(lease_seconds));
  std::vector<batch> out;
  if (got.end != sim::fate::done || !got.body.IsObject())
    return out;
  std::map<std::string, sim::delivery> parts;
  for (auto& m : got.body["messages"].GetArray()) {
    std::string partition = m["partition"].GetString();
    auto offset = m["offset"].GetUint64();
    auto& part = parts[partition];
    if (part.offsets.empty())
      out.push_back({partition,
                     m["partitionId"].GetString(),
                     m["leaseId"].GetString(),
                     {},
                     0});
    part.offsets.push_back(offset);
    out.back().messages.emplace_back(offset, m["transactionId"].GetString());
  }
  std::lock_guard lock{mutex_};
  for (auto& b : out) {
    auto& all = deliveries_[b.partition];
    auto& part = parts[b.partition];
    part.when = got.when;
    part.lease = b.lease;
    part.lease_us = lease_seconds * sim::second;
    b.delivery = all.size();
    all.push_back(std::move(part));
  }
  return out;
}

void queue_history::ack(caller& me, const batch& what, size_t upto) {
  auto& [offset, id] = what.messages[upto];
  auto got =
    me.post("/api/v1/ack",
            R"({"consumerGroup":"g","transactionId":)" + in_quotes(id) +
              R"(,"partitionId":)" + in_quotes(what.partition_id) +
              R"(,"through":true,"leaseId":)" + in_quotes(what.lease) + "}");
  if (got.end == sim::fate::done && !got.body[0]["success"].GetBool())
    got.end = sim::fate::refused;
  std::lock_guard lock{mutex_};
  acks_[what.partition].push_back({got.when, got.end, offset});
  if (upto + 1 == what.messages.size())
    deliveries_[what.partition][what.delivery].given_up = got.when.asked;
}

void queue_history::consume(caller& me) {
  while (!me.over()) {
    auto mood = me.below(20);
    for (auto& b : pop(me)) {
      if (mood == 0) { // it dies with the batch in its hands
        std::lock_guard lock{mutex_};
        left_.push_back(std::move(b));
        continue;
      }
      if (mood == 1) // its lease may run out
        me.pause(lease_seconds * 1500);
      if (auto some = me.below(b.messages.size()); some > 0)
        ack(me, b, some - 1);
      ack(me, b, b.messages.size() - 1);
    }
    me.pause(20);
  }
}

bool queue_history::all_seen(
  const std::map<std::string, sim::log_read>& whole) {
  return std::all_of(whole.begin(), whole.end(), [&](auto& one) {
    uint64_t end = 0;
    for (auto& d : deliveries_[one.first])
      end = std::max(end, d.offsets.back() + 1);
    return end >= one.second.records.size();
  });
}

sim::complaints queue_history::check(caller& me) {
  std::map<std::string, sim::log_read> whole;
  for (auto& [partition, pushes] : pushes_)
    whole[partition] = read_back(me, "work", partition);
  // What the workers left, one more takes, and does not wait for dead ones.
  for (auto& b : left_)
    if (deliveries_[b.partition][b.delivery].when.asked +
          lease_seconds * sim::second >
        now_us())
      ack(me, b, b.messages.size() - 1);
  CHECK(eventually([&] {
    for (auto& b : pop(me))
      ack(me, b, b.messages.size() - 1);
    return all_seen(whole);
  }));
  sim::complaints out;
  for (auto& [partition, log] : whole) {
    sim::add(out, sim::check_partition(partition, pushes_[partition], {}, log));
    sim::add(out,
             sim::check_deliveries(partition, deliveries_[partition],
                                   acks_[partition], {0, log.records.size()}));
  }
  return out;
}

} // namespace queen::test
