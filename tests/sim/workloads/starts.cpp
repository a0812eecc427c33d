// Consumer groups that skip messages: some start at a timestamp, and one
// conflates to the newest message of each partition.

#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class starts_workload : public workload {
  static constexpr uint32_t partitions = 3, producers = 3, groups_max = 6;

public:
  using workload::workload;

  void start() override {
    for (uint32_t n = 0; n < producers; ++n)
      produce();
    begin_groups();
    follow();
  }

  complaints check() override {
    follow_to_the_end();
    for (auto& [name, from] : groups_)
      drain(name, from);
    until_done();
    for (uint32_t p = 0; p < partitions; ++p) {
      auto messages = messages_of("starts", name(p));
      if (!messages.empty() && newest_[name(p)] + 1 != messages.size())
        failures_.push_back(name(p) + ": the newest message is at offset " +
                            std::to_string(messages.size() - 1) +
                            ", and a group that conflates had " +
                            std::to_string(newest_[name(p)]) + " last");
      for (auto& [group, from] : groups_)
        for (auto& m : messages)
          if (received_[group].count(m.id) != (m.created_at >= from))
            failures_.push_back(
              name(p) + ": " + m.id + " of time " +
              std::to_string(m.created_at) +
              (m.created_at < from ? " came to" : " never came to") +
              " a group that begins at " + std::to_string(from));
    }
    return std::move(failures_);
  }

private:
  static std::string name(uint64_t partition) {
    return "p" + std::to_string(partition);
  }

  client produce() {
    client_scope scope{*this};
    while (more()) {
      auto partition_name = name(below(partitions));
      auto request = call(domain::request_kind::push);
      for (auto n = 1 + below(3); n > 0; --n)
        request.pushes.push_back(
          message("starts", partition_name, fresh_name("m")));
      auto response = co_await in_.ask(std::move(request));
      if (auto reply = response.as<domain::transaction_reply>();
          reply && response.end() == fate::done)
        stored_[partition_name] =
          std::max(stored_[partition_name], reply->pushes.back().offset);
      co_await pause(100'000);
    }
  }

  // Each starts at the time of an existing message, or one microsecond beside
  // it.
  client begin_groups() {
    client_scope scope{*this};
    while (groups_.size() < groups_max && more()) {
      domain::fetch sample;
      sample.tenant = options_.tenant;
      sample.entries.push_back(
        {"starts", name(below(partitions)), below(20), 1 << 20});
      auto response = co_await in_.ask(std::move(sample));
      auto reply = response.as<domain::fetch_reply>();
      if (reply && !reply->entries.at(0).records.empty()) {
        auto& records = reply->entries[0].records;
        auto from = records[below(records.size())].created_at +
                    static_cast<int64_t>(below(3)) - 1;
        auto group = fresh_name("from");
        groups_[group] = from;
        drain(group, from);
      }
      co_await pause(second);
    }
  }

  domain::pop pop(const std::string& group) {
    domain::pop request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    request.queue = "starts";
    request.group = group;
    request.partitions = 1 + static_cast<uint32_t>(below(partitions));
    request.lease_seconds = 2;
    return request;
  }

  domain::transaction acks_of(const domain::pop_reply& response) {
    auto out = call(domain::request_kind::ack);
    for (auto& p : response.partitions) {
      domain::ack_item item;
      item.transaction_id = std::string{p.messages.back().transaction_id};
      item.partition = p.id;
      item.group = response.group;
      item.through = has_exact_acks();
      item.lease_id = to_string(response.lease_id);
      out.acks.push_back(std::move(item));
    }
    return out;
  }

  // Pops until nothing arrives for longer than a lease.
  client drain(std::string group, int64_t from) {
    client_scope scope{*this};
    for (int empty = 0; empty < 5;) {
      auto request = pop(group);
      request.mode = domain::subscription_mode::timestamp;
      request.from = from;
      auto response = co_await in_.ask(std::move(request));
      auto reply = response.as<domain::pop_reply>();
      if (!reply || reply->partitions.empty()) {
        empty += reply != nullptr;
        co_await in_.sleep(second);
        continue;
      }
      empty = 0;
      for (auto& p : reply->partitions)
        for (auto& m : p.messages)
          received_[group].emplace(m.transaction_id);
      co_await in_.ask(acks_of(*reply));
    }
  }

  domain::pop newest() {
    auto request = pop("newest");
    request.mode = domain::subscription_mode::all;
    request.conflation = true;
    return request;
  }

  /// The newest offsets that were stored when the pop was sent.
  using offsets = std::map<std::string, uint64_t>;

  void check_newest(const heard& response, const offsets& stored) {
    auto reply = response.as<domain::pop_reply>();
    if (!reply)
      return;
    for (auto& p : reply->partitions) {
      auto offset = p.messages.back().offset;
      auto at_least = newest_[p.partition];
      if (auto known = stored.find(p.partition); known != stored.end())
        at_least = std::max(at_least, known->second);
      if (p.messages.size() != 1 || offset < at_least)
        failures_.push_back(p.partition + ": a group that conflates got " +
                            std::to_string(p.messages.size()) +
                            " messages up to offset " + std::to_string(offset) +
                            " at " + std::to_string(response.when.asked) +
                            " us, and there was one at " +
                            std::to_string(at_least));
      newest_[p.partition] = std::max(newest_[p.partition], offset);
    }
  }

  client follow() {
    client_scope scope{*this};
    while (more()) {
      auto stored = stored_;
      auto response = co_await in_.ask(newest());
      check_newest(response, stored);
      auto reply = response.as<domain::pop_reply>();
      // One worker in four crashes while it holds the batch.
      if (reply && !reply->partitions.empty() && below(4) != 0)
        co_await in_.ask(acks_of(*reply));
      co_await pause(200'000);
    }
  }

  client follow_to_the_end() {
    client_scope scope{*this};
    for (int empty = 0; empty < 5;) {
      auto response = co_await in_.ask(newest());
      check_newest(response, stored_);
      auto reply = response.as<domain::pop_reply>();
      if (reply && !reply->partitions.empty()) {
        empty = 0;
        co_await in_.ask(acks_of(*reply));
      } else {
        empty += reply != nullptr;
        co_await in_.sleep(second);
      }
    }
  }

  offsets stored_, newest_; // by partition
  std::map<std::string, int64_t> groups_;
  std::map<std::string, std::set<std::string>> received_;
  complaints failures_;
};

} // namespace

std::unique_ptr<workload> starts(world& cluster,
                                 const workload_options& options) {
  return std::make_unique<starts_workload>(cluster, options);
}

} // namespace queen::sim
