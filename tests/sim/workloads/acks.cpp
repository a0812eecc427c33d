// A single consumer per partition, so that a model of its cursor predicts the
// result of each ack and the next pop. When the outcome of a request is
// unknown, the client starts over with a new queue.

#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

#include <utility>

namespace queen::sim {

namespace {

constexpr uint32_t lease_seconds = 60;
// Later acks are not checked, because their lease may have expired.
constexpr int64_t checked_within_us = 40 * second;
// How much a clock may run fast, in parts per million.
constexpr int64_t drift_ppm = 1000;
// Without faults a lease expires this soon after its deadline: at once, or half
// a second later if leadership has moved since the grant.
constexpr int64_t redelivered_within_us = second / 5 + second / 2;

/// A consumer group's state in one partition.
struct cursor_model {
  std::string queue;
  domain::partition_id partition = 0;
  uint32_t retry_limit = 0;
  uint64_t next = 0;              // everything below is done
  uint32_t retries = 0;           // spent by the message at `next`
  std::vector<uint32_t> attempts; // by offset, as last delivered; 0: none
  std::string lease;              // empty: no batch is out
  uint64_t end = 0;               // of that batch
  int64_t popped_at = 0;
  bool exact = false; // its lease was granted with exact acks
};

enum class ack_choice : uint8_t {
  complete,
  complete_without_lease,
  complete_by_list, // the lease is in requiredLeases, not in the ack
  fail,
  release,
  dead_letter,
  another_lease,
  repeat,
  fail_completed,
  // Only with exact acks. These two roll a write back, and change nothing.
  repeat_with_write,
  complete_behind_failure,
  skip // completes a message, but not the one before it
};

domain::ack_status status_of(ack_choice chosen) {
  switch (chosen) {
  case ack_choice::fail:
  case ack_choice::fail_completed:
    return domain::ack_status::failed;
  case ack_choice::release:
    return domain::ack_status::retry;
  case ack_choice::dead_letter:
    return domain::ack_status::dlq;
  default:
    return domain::ack_status::completed;
  }
}

class acks_workload : public workload {
  static constexpr uint32_t clients = 3, messages = 8;

public:
  using workload::workload;

  void start() override {
    for (uint32_t n = 0; n < clients; ++n)
      work();
  }
  complaints check() override { return std::move(failures_); }

private:
  void report(const cursor_model& model, const std::string& problem,
              const span& when) {
    failures_.push_back(model.queue + ": " + problem + ", from " +
                        std::to_string(when.asked) + " to " +
                        std::to_string(when.answered) + " us");
  }

  client work() {
    client_scope scope{*this};
    while (more()) {
      cursor_model model;
      model.queue = fresh_name("acks");
      model.retry_limit = static_cast<uint32_t>(below(3));
      model.attempts.resize(messages);
      domain::configure_queue options;
      options.tenant = options_.tenant;
      options.queue = model.queue;
      options.options.push_back({"retryLimit", false, model.retry_limit, {}});
      auto configured = co_await in_.ask(std::move(options));
      auto request = call(domain::request_kind::push);
      for (uint32_t n = 0; n < messages; ++n)
        request.pushes.push_back(
          message(model.queue, "p", "m" + std::to_string(n)));
      auto pushed = co_await in_.ask(std::move(request));
      bool certain = configured.as<domain::configure_reply>() != nullptr &&
                     pushed.end() == fate::done;
      while (certain && model.next < messages && more()) {
        if (model.lease.empty()) {
          model.exact = has_exact_acks();
          auto response = co_await in_.ask(pop(model));
          certain = take(model, response);
        } else if (below(8) == 0) {
          auto seconds = 1 + static_cast<uint32_t>(below(3));
          domain::command shorter =
            domain::extend_lease{options_.tenant, model.lease, seconds};
          auto extended = co_await in_.ask(std::move(shorter));
          auto reply = extended.as<domain::extend_reply>();
          if (!reply || reply->renewed != 1)
            break;
          const auto entry_node = timed_entry_node();
          auto response = co_await in_.ask(pop(model), entry_node);
          check_redelivery(model, extended.when, seconds, response, entry_node);
          certain = take(model, response);
        } else {
          auto chosen = choose(model);
          auto offset = offset_for(model, chosen);
          auto response = co_await in_.ask(acks(model, chosen, offset));
          certain = compare(model, chosen, offset, response);
        }
        co_await pause(100'000);
      }
      co_await pause(100'000);
    }
  }

  domain::pop pop(const cursor_model& model) {
    domain::pop request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    request.queue = model.queue;
    request.group = "g";
    request.mode = domain::subscription_mode::all;
    request.batch = 1 + static_cast<uint32_t>(below(messages));
    request.lease_seconds = lease_seconds;
    request.wait = true;
    request.timeout_ms = 10'000;
    return request;
  }

  /// Returns false if the consumer group's state is no longer known.
  bool take(cursor_model& model, const heard& response) {
    auto reply = response.as<domain::pop_reply>();
    if (!reply)
      return false;
    if (reply->partitions.empty()) {
      if (in_.calm(response.when.asked))
        report(model, "a pop got nothing, and nobody has its messages",
               response.when);
      return false;
    }
    auto& p = reply->partitions[0];
    model.partition = p.id;
    model.lease = to_string(reply->lease_id);
    model.end = model.next;
    model.popped_at = response.when.asked;
    for (auto& delivered : p.messages) {
      if (delivered.offset != model.end)
        report(model,
               "a pop brought offset " + std::to_string(delivered.offset) +
                 " where " + std::to_string(model.end) + " comes next",
               response.when);
      if (delivered.offset >= messages)
        return false;
      auto attempt = delivered.offset < p.seen_below ? p.attempt : 1;
      auto before = std::exchange(model.attempts[delivered.offset], attempt);
      if (before == 0 ? attempt != 1 : attempt <= before)
        report(model,
               "offset " + std::to_string(delivered.offset) +
                 " came with delivery attempt " + std::to_string(attempt) +
                 " after " + std::to_string(before),
               response.when);
      model.end = delivered.offset + 1;
    }
    return true;
  }

  uint32_t group() const {
    return in_.group_of(domain::list_queues{options_.tenant});
  }

  // A removed node does not learn of a new leader, so it cannot serve in time.
  // The leader is a member for now. Returns 0 for any node.
  raft::node_id timed_entry_node() const {
    const auto* leader = in_.leader_of(group());
    return in_.members_change() && leader ? leader->id() : 0;
  }

  // The lease was shortened, so its batch must be redelivered when it expires.
  void check_redelivery(cursor_model& model, const span& extended,
                        uint32_t seconds, const heard& response,
                        raft::node_id entry_node) {
    model.lease.clear();
    auto reply = response.as<domain::pop_reply>();
    if (!reply || reply->partitions.empty())
      return;
    auto length = int64_t{seconds} * second;
    auto drift = length * drift_ppm / 1'000'000;
    if (response.when.answered < extended.asked + length - drift)
      report(model,
             "a batch came again before its lease of " +
               std::to_string(seconds) + " s had ended",
             response.when);
    if (in_.calm(extended.asked) &&
        !in_.may_be_removed_since(group(), entry_node, response.when.asked) &&
        response.when.answered >
          std::max(extended.answered + length + drift, response.when.asked) +
            redelivered_within_us)
      report(model,
             "a batch did not come again when its lease of " +
               std::to_string(seconds) + " s had ended",
             response.when);
  }

  static bool is_about_done(ack_choice chosen) {
    return chosen == ack_choice::repeat ||
           chosen == ack_choice::fail_completed ||
           chosen == ack_choice::repeat_with_write;
  }

  static bool needs_two_messages(ack_choice chosen) {
    return chosen == ack_choice::complete_behind_failure ||
           chosen == ack_choice::skip;
  }

  ack_choice choose(const cursor_model& model) {
    const auto last =
      model.exact ? ack_choice::skip : ack_choice::fail_completed;
    const auto chosen =
      static_cast<ack_choice>(below(std::to_underlying(last) + 1u));
    const bool is_possible =
      !(is_about_done(chosen) && model.next == 0) &&
      !(needs_two_messages(chosen) && model.end - model.next < 2);
    return is_possible ? chosen : ack_choice::complete;
  }

  uint64_t offset_for(const cursor_model& model, ack_choice chosen) {
    const auto first = model.next + (needs_two_messages(chosen) ? 1 : 0);
    return is_about_done(chosen) ? below(model.next)
                                 : first + below(model.end - first);
  }

  domain::ack_item ack(const cursor_model& model, uint64_t offset) const {
    domain::ack_item out;
    out.transaction_id = "m" + std::to_string(offset);
    out.partition = model.partition;
    out.group = "g";
    out.lease_id = model.lease;
    return out;
  }

  /// By `through`, or by naming each message, in reverse.
  void complete_earlier(const cursor_model& model, uint64_t offset,
                        domain::ack_item& last, domain::transaction& request) {
    last.through = model.exact && below(2) == 0;
    for (auto earlier = offset; !last.through && earlier-- > model.next;)
      request.acks.push_back(ack(model, earlier));
  }

  domain::transaction acks(const cursor_model& model, ack_choice chosen,
                           uint64_t offset) {
    auto request = call(domain::request_kind::ack);
    auto last = ack(model, offset);
    last.status = status_of(chosen);
    // Not the queue's option, which a raise of the format level would change.
    if (last.status == domain::ack_status::failed)
      last.delay_ms = 0;
    if (chosen == ack_choice::another_lease)
      last.lease_id = to_string(in_.fresh_uuid());
    if (chosen == ack_choice::complete_without_lease)
      last.lease_id.reset();
    if (chosen == ack_choice::complete_by_list) {
      request.kind = domain::request_kind::transaction;
      request.required_leases.push_back(*last.lease_id);
      last.lease_id.reset();
    }
    if (chosen == ack_choice::repeat_with_write) {
      request.kind = domain::request_kind::transaction;
      if (below(2))
        last.lease_id.reset();
    }
    if (chosen == ack_choice::complete_behind_failure) {
      request.kind = domain::request_kind::transaction;
      request.acks.push_back(ack(model, model.next));
      request.acks.back().status = domain::ack_status::retry;
    }
    if (chosen == ack_choice::repeat_with_write ||
        chosen == ack_choice::complete_behind_failure)
      request.pushes.push_back(message(model.queue, "p", fresh_name("extra")));
    else if (chosen != ack_choice::skip && chosen != ack_choice::another_lease)
      complete_earlier(model, offset, last, request);
    const auto position = below(request.acks.size() + 1);
    request.acks.insert(request.acks.begin() + static_cast<long>(position),
                        std::move(last));
    return request;
  }

  /// Updates the model and checks the ack's result. Returns false if the
  /// consumer group's state is no longer known.
  bool compare(cursor_model& model, ack_choice chosen, uint64_t offset,
               const heard& response) {
    if (response.as<error>() && response.end() == fate::refused)
      return true; // not admitted
    auto reply = response.as<domain::transaction_reply>();
    if (!reply || response.when.answered > model.popped_at + checked_within_us)
      return false;
    if (chosen == ack_choice::repeat_with_write ||
        chosen == ack_choice::complete_behind_failure) {
      if (reply->reason != domain::abort_reason::rejected_ack)
        report(model, "an ack without effect committed a write", response.when);
      return true;
    }
    domain::ack_result expected;
    expected.success = chosen != ack_choice::another_lease &&
                       chosen != ack_choice::skip &&
                       chosen != ack_choice::fail_completed;
    expected.noop = chosen == ack_choice::repeat;
    auto upto = offset + 1; // where the cursor is afterwards
    auto retries = offset == model.next ? model.retries : 0;
    bool ends = false;
    switch (chosen) {
    case ack_choice::another_lease:
    case ack_choice::skip:
    case ack_choice::repeat:
    case ack_choice::fail_completed:
      upto = model.next;
      retries = model.retries;
      break;
    case ack_choice::fail:
      ends = true;
      expected.dlq = retries == model.retry_limit;
      upto = expected.dlq ? offset + 1 : offset;
      retries = expected.dlq ? 0 : retries + 1;
      break;
    case ack_choice::release:
      ends = true;
      upto = offset;
      break;
    case ack_choice::dead_letter:
      ends = expected.dlq = true;
      retries = 0;
      break;
    default:
      retries = 0;
    }
    expected.lease_released = ends || upto == model.end;
    model.next = upto;
    model.retries = retries;
    if (expected.lease_released)
      model.lease.clear();
    check_result(model, chosen, offset, expected, response);
    return true;
  }

  void check_result(const cursor_model& model, ack_choice chosen,
                    uint64_t offset, const domain::ack_result& expected,
                    const heard& response) {
    auto& results = response.as<domain::transaction_reply>()->acks;
    auto text = [](const domain::ack_result& a) {
      return std::string{a.success ? "success" : "refused"} +
             (a.dlq ? ", dead letter" : "") +
             (a.lease_released ? ", lease released" : "") +
             (a.noop ? ", no-op" : "");
    };
    // The other acks in the request complete in any case.
    bool found = std::any_of(results.begin(), results.end(), [&](auto& a) {
      return text(a) == text(expected);
    });
    if (!found)
      report(model,
             "ack " + std::to_string(static_cast<int>(chosen)) + " of offset " +
               std::to_string(offset) + " was answered '" +
               (results.empty()
                  ? response.as<domain::transaction_reply>()->error
                  : text(results.back()) + "' " + results.back().error) +
               " instead of '" + text(expected) + "'",
             response.when);
  }

  complaints failures_;
};

} // namespace

std::unique_ptr<workload> acks(world& cluster,
                               const workload_options& options) {
  return std::make_unique<acks_workload>(cluster, options);
}

} // namespace queen::sim
