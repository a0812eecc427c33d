#include "bench/load/guide.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <stdexcept>

namespace queen::bench {

namespace guide {

uint64_t backlog(const settings& config) {
  return std::max(config.partitions, backlog_steps(config));
}

std::string customer_of(const settings& config, uint64_t payment_number) {
  return "c" + std::to_string(payment_number % config.partitions);
}

std::string payment_json(const settings& config, uint64_t payment_number) {
  // Scatters the ids, because ascending keys would flatter a sorted store.
  constexpr uint64_t odd_multiplier = 0x9e3779b97f4a7c15;
  const auto head = fmt::format(
    R"({{"paymentId":"{:016x}","customer":"{}","note":)",
    payment_number * odd_multiplier, customer_of(config, payment_number));
  const auto note_bytes =
    config.payload_bytes - static_cast<int>(head.size()) - 1;
  return head + payload_of(note_bytes) + "}";
}

payment read_payment(std::string_view text, size_t& position) {
  const auto id = next_field(text, R"("paymentId":")", position);
  const auto customer = next_field(text, R"("customer":")", position);
  if (id.empty() || customer.empty())
    throw std::runtime_error("a message is not a payment");
  return {id, customer};
}

} // namespace guide

namespace {

/// The number that `text` starts with, or 0.
uint64_t leading_number(std::string_view text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

class billing_workload {
public:
  explicit billing_workload(const settings& config)
    : config_(config), payments_(fresh_name("payments")),
      receipts_(fresh_name("receipts")), reminders_(fresh_name("reminders")),
      accounts_(fresh_name("accounts")), markers_(fresh_name("once")),
      pop_path_(fmt::format("/api/v1/pop/queue/{0}?consumerGroup=bench"
                            "&subscriptionMode=all&batch={1}&partitions={1}"
                            "&perPartition=1&state={2}",
                            payments_, config.steps, accounts_)),
      next_(fmt::format(
        R"("next":{{"queue":"{0}","consumerGroup":"bench","subscriptionMode":"all",)"
        R"("batch":{1},"partitions":{1},"perPartition":1,"state":"{2}"}})",
        payments_, config.steps, accounts_)),
      balances_(config.partitions) {}

  void fill() {
    constexpr uint64_t per_request = 500;
    constexpr int connections = 4;
    const auto backlog = guide::backlog(config_);
    uint64_t number = 0;
    until_done(
      config_, connections, [&](connection& link) -> awaitable<uint64_t> {
        const auto count = std::min(per_request, backlog - number);
        if (count == 0)
          co_return 0;
        body_.assign(R"({"items":[)");
        for (const auto end = number + count; number < end; ++number) {
          append_item(body_, payments_, guide::customer_of(config_, number),
                      guide::payment_json(config_, number));
          body_.push_back(',');
        }
        body_.back() = ']';
        body_.push_back('}');
        expect(co_await link.post("/api/v1/push", body_), 201, "\"queued\"");
        co_return count;
      });
  }

  /// Leases a connection's first batch. A group's first pop visits every
  /// partition, which is no part of a step.
  awaitable<uint64_t> open(connection& link) {
    held_[&link] = co_await pop(link);
    co_return 0;
  }

  awaitable<uint64_t> commit_and_pop(connection& link) {
    auto& held = held_[&link];
    if (held.empty())
      held = co_await pop(link);
    if (held.empty())
      co_return 0;
    const auto steps = write_request(held);
    held = next_batch(co_await link.post("/api/v1/steps", body_));
    co_return steps;
  }

private:
  awaitable<std::string_view> pop(connection& link) {
    const auto response = co_await link.get(pop_path_);
    if (response.status != 204)
      expect(response, 200, R"("messages":[{)");
    co_return response.body;
  }

  /// Returns the number of steps: one for each message of the batch.
  uint64_t write_request(std::string_view batch) {
    size_t position = 0, state_position = 0;
    const auto lease_id = next_field(batch, R"("leaseId":")", position);
    body_.assign(R"({"steps":[)");
    for (uint64_t steps = 0;; ++steps) {
      const auto id = next_field(batch, R"("transactionId":")", position);
      if (id.empty()) {
        body_.back() = ']';
        body_.append(",").append(next_).append("}");
        return steps;
      }
      const auto payment = guide::read_payment(batch, position);
      const auto partition_id =
        next_field(batch, R"("partitionId":")", position);
      const auto balance = add_payment(batch, state_position, payment.customer);
      fmt::format_to(
        std::back_inserter(body_),
        R"({{"operations":[{{"type":"ack","transactionId":"{0}","partitionId":"{1}",)"
        R"("leaseId":"{2}","consumerGroup":"bench"}},)"
        R"({{"type":"push","queue":"{6}","partition":"{3}",)"
        R"("payload":{{"paymentId":"{4}","balance":{5}}}}}],)"
        R"("kv":[{{"op":"putIfAbsent","ns":"{7}","key":"{4}","value":true,)"
        R"("ttlSeconds":{8},"required":true}},)"
        R"({{"op":"put","ns":"{9}","key":"{3}","value":{{"balance":{5}}},"forever":true}}],)"
        R"("timers":[{{"op":"schedule","queue":"{10}","timerKey":"{4}",)"
        R"("delaySeconds":{11},"payload":{{"paymentId":"{4}"}}}}]}},)",
        id, partition_id, lease_id, payment.customer, payment.id, balance,
        receipts_, markers_, guide::marker_ttl_s, accounts_, reminders_,
        guide::reminder_delay_s);
    }
  }

  /// Checks the batch's next state against the steps so far, and returns the
  /// customer's new balance.
  uint64_t add_payment(std::string_view batch, size_t& position,
                       std::string_view customer) {
    const auto key = next_field(batch, R"("key":")", position);
    const bool found =
      next_field(batch, R"("found":)", position).starts_with("true");
    const auto stored =
      found ? leading_number(next_field(batch, R"("balance":)", position)) : 0;
    auto& balance = balances_.at(leading_number(customer.substr(1)));
    if (key != customer || stored != balance)
      throw std::runtime_error(
        fmt::format("expected the balance {} of {}, but got {} of {}", balance,
                    customer, stored, key));
    return balance += guide::cents;
  }

  const settings& config_;
  std::string payments_, receipts_, reminders_, accounts_, markers_;
  std::string pop_path_, next_, body_;
  std::vector<uint64_t> balances_;                // by customer
  std::map<const connection*, std::string> held_; // leased batches, as JSON
};

} // namespace

outcome run_guide(const settings& config, const rig& hooks) {
  billing_workload work{config};
  work.fill();
  hooks.settle();
  outcome out;
  closed_loop(
    config, hooks, out,
    [&](connection& link) { return work.commit_and_pop(link); },
    [&](connection& link) { return work.open(link); });
  out.count_steps(out.messages, guide::backlog(config));
  return out;
}

} // namespace queen::bench
