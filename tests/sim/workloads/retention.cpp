// A queue that retains messages for a few seconds, through one of the three
// retention options. Each message has an age at which it must still exist and
// one at which it must be deleted. Its id is deduplicated for longer.

#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

// The clocks of two leaders may differ by half of this.
constexpr int64_t early_us = second;
// The janitor checks the queue once a second and then has to commit an entry.
constexpr int64_t late_us = 3 * second;

class retention_workload : public workload {
  static constexpr uint32_t partitions = 2, producers = 2;

public:
  retention_workload(world& cluster, const workload_options& options)
    : workload(cluster, options), option_(static_cast<option>(below(3))),
      age_(3 + static_cast<uint32_t>(below(3))) {}

  void start() override { begin(); }

  complaints check() override {
    in_.run_until(in_.now_us() + age_ * second + 2 * late_us);
    for (uint32_t p = 0; p < partitions; ++p)
      read_once(name(p));
    until_done();
    return std::move(failures_);
  }

private:
  enum class option : uint8_t { any_age, done_age, without_switch };
  struct retained {
    uint64_t offset;
    std::string id;
    span pushed;
  };
  struct acknowledgement {
    uint64_t upto;
    span when; // without an end unless it is known to have succeeded
  };

  static std::string name(uint64_t partition) {
    return "p" + std::to_string(partition);
  }

  client begin() {
    client_scope scope{*this};
    bool configured = false;
    while (!configured && more()) {
      domain::configure_queue request;
      request.tenant = options_.tenant;
      request.queue = "short";
      auto set = [&](const char* option, uint32_t value) {
        request.options.push_back({option, false, value, {}});
      };
      if (option_ == option::without_switch) {
        set("maxWaitTimeSeconds", age_);
      } else {
        set("retentionEnabled", 1);
        set(option_ == option::any_age ? "retentionSeconds"
                                       : "completedRetentionSeconds",
            age_);
      }
      auto response = co_await in_.ask(std::move(request));
      configured = response.as<domain::configure_reply>() != nullptr;
    }
    if (!configured)
      co_return;
    for (uint32_t n = 0; n < producers; ++n)
      produce();
    consume();
    read();
  }

  client produce() {
    client_scope scope{*this};
    while (more()) {
      auto partition_name = name(below(partitions));
      auto& messages = retained_[partition_name];
      bool resend = !messages.empty() && below(5) == 0;
      auto old = resend ? below(messages.size()) : 0;
      auto id = resend ? messages[old].id : fresh_name("m");
      auto request = call(domain::request_kind::push);
      request.pushes.push_back(message("short", partition_name, id, "1"));
      auto response = co_await in_.ask(std::move(request));
      auto reply = response.as<domain::transaction_reply>();
      if (reply && response.end() == fate::done) {
        auto& result = reply->pushes.at(0);
        if (!resend)
          messages.push_back({result.offset, id, response.when});
        else if (!result.duplicate || result.offset != messages[old].offset)
          failures_.push_back(partition_name + ": " + id + " of offset " +
                              std::to_string(messages[old].offset) +
                              " was taken again as offset " +
                              std::to_string(result.offset) + " at " +
                              std::to_string(response.when.asked) + " us");
      }
      co_await pause(second / 2);
    }
  }

  // A slow consumer group.
  client consume() {
    client_scope scope{*this};
    while (more()) {
      domain::pop request;
      request.request_id = in_.fresh_uuid();
      request.tenant = options_.tenant;
      request.queue = "short";
      request.group = "g";
      request.mode = domain::subscription_mode::all;
      request.batch = 3;
      request.lease_seconds = 2;
      auto response = co_await in_.ask(std::move(request));
      if (auto reply = response.as<domain::pop_reply>();
          reply && !reply->partitions.empty()) {
        auto& p = reply->partitions[0];
        auto last = p.messages.back().offset;
        auto ack = call(domain::request_kind::ack);
        domain::ack_item item;
        item.transaction_id = std::string{p.messages.back().transaction_id};
        item.partition = p.id;
        item.group = "g";
        item.through = has_exact_acks();
        item.lease_id = to_string(reply->lease_id);
        ack.acks.push_back(std::move(item));
        auto& acks = acknowledged_[p.partition];
        acks.push_back({last, {in_.now_us(), never}});
        auto ack_response = co_await in_.ask(std::move(ack));
        auto ack_reply = ack_response.as<domain::transaction_reply>();
        if (ack_reply && ack_reply->acks.at(0).success)
          acks.back().when.answered = ack_response.when.answered;
      }
      co_await pause(3 * second);
    }
  }

  // The group can ack a message before its push returns, but not before it is
  // sent.
  span consumed_at(const std::string& partition_name, const retained& m) {
    span first{never, never};
    for (auto& ack : acknowledged_[partition_name])
      if (m.offset <= ack.upto && m.pushed.asked <= ack.when.asked) {
        first.asked = std::min(first.asked, ack.when.asked);
        first.answered = std::min(first.answered, ack.when.answered);
      }
    return first;
  }

  client read() {
    client_scope scope{*this};
    while (more()) {
      read_once(name(below(partitions)));
      co_await pause(2 * second);
    }
  }

  client read_once(std::string partition_name) {
    client_scope scope{*this};
    domain::fetch request;
    request.tenant = options_.tenant;
    request.entries.push_back({"short", partition_name, 0, 1});
    auto response = co_await in_.ask(std::move(request));
    auto reply = response.as<domain::fetch_reply>();
    if (!reply || reply->entries.at(0).high_watermark == 0)
      co_return; // nothing has been pushed there
    auto start = reply->entries[0].log_start;
    for (auto& m : retained_[partition_name]) {
      auto report = [&](const char* problem) {
        failures_.push_back(
          partition_name + ": offset " + std::to_string(m.offset) +
          ", pushed from " + std::to_string(m.pushed.asked) + " to " +
          std::to_string(m.pushed.answered) + " us, " + problem + " at " +
          std::to_string(response.when.asked) +
          " us, and its queue keeps messages for " + std::to_string(age_) +
          " s");
      };
      auto consumed = consumed_at(partition_name, m);
      if (m.offset < start && must_exist(m, consumed, response.when))
        report("is gone");
      if (m.offset >= start && must_be_deleted(m, consumed, response.when))
        report("is there");
    }
  }

  bool must_exist(const retained& m, const span& consumed,
                  const span& read) const {
    return read.answered < m.pushed.asked + age_ * second - early_us ||
           (option_ == option::done_age && read.answered < consumed.asked);
  }
  // Only without faults.
  bool must_be_deleted(const retained& m, const span& consumed,
                       const span& read) const {
    auto since = m.pushed.answered + age_ * second;
    if (option_ == option::done_age)
      since = consumed.answered == never ? never - late_us
                                         : std::max(since, consumed.answered);
    return in_.calm(m.pushed.asked) && read.asked > since + late_us;
  }

  const option option_;
  const uint32_t age_;
  std::map<std::string, std::vector<retained>> retained_; // by partition
  std::map<std::string, std::vector<acknowledgement>> acknowledged_;
  complaints failures_;
};

} // namespace

std::unique_ptr<workload> retention(world& cluster,
                                    const workload_options& options) {
  return std::make_unique<retention_workload>(cluster, options);
}

} // namespace queen::sim
