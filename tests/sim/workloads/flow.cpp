// Workers of every kind share a consumer group whose flow policy is set,
// changed and removed while they run. Their leases and deliveries are taken
// from the committed log, because clients see neither its stamps nor its order.

#include "actors/domain/operations.hpp"
#include "tests/sim/checkers/flow_limits.hpp"
#include "tests/sim/workloads/workloads.hpp"

#include <array>

namespace queen::sim {

namespace {

/// Translates the log entries of one queue into a flow_history.
class flow_recorder {
public:
  explicit flow_recorder(domain::queue_id queue) : queue_(queue) {}

  void apply(const domain::log_entry& entry) {
    for (const auto& effect : entry.effects)
      std::visit([&](const auto& each) { apply(each, entry.stamp); }, effect);
  }

  /// A client was told that `policy` is set. Its request was sent when the log
  /// had the policy at position `from`.
  void confirm(const std::optional<domain::flow_policy>& policy, size_t from) {
    while (from < policies_.size() && policies_[from] != policy)
      ++from;
    if (from == policies_.size())
      failures_.push_back("a confirmed flow policy is not in the log");
    else
      confirmed_ = from;
  }
  void sent(const domain::pop& request) {
    confirmed_when_sent_[request.request_id] = confirmed_;
  }
  // Only its reply tells which pop an autoAck delivery belongs to.
  void received(const domain::pop& request, const domain::pop_reply& reply) {
    for (const auto& popped : reply.partitions) {
      const auto found =
        grants_.find({reply.lease_id, popped.id, popped.messages.front().offset,
                      popped.messages.size()});
      if (found == grants_.end())
        failures_.push_back("a batch of " + popped.partition +
                            " was delivered, but is not in the log");
      else
        history_.events[found->second].first_policy =
          confirmed_when_sent_.at(request.request_id);
    }
  }

  size_t last_policy() const { return policies_.size() - 1; }
  const std::optional<domain::flow_policy>& policy() const {
    return policies_.back();
  }
  size_t events() const { return history_.events.size(); }
  uint64_t backlog() const {
    uint64_t messages = 0;
    for (const auto& [id, partition] : partitions_)
      messages += partition.next - partition.cursor.cursor;
    return messages;
  }
  domain::time_us lease_end(domain::partition_id partition) const {
    return partitions_.at(partition).cursor.expires_at;
  }

  complaints check() const {
    auto out = failures_;
    add(out, check_concurrency(history_));
    add(out, check_rate(history_));
    return out;
  }

private:
  struct partition_state {
    std::string name;
    domain::offset_t next = 0, delivered_below = 0;
    domain::cursor_record cursor;
  };
  /// The lease, the partition, the first offset and the number of messages.
  using batch_id =
    std::tuple<domain::uuid, domain::partition_id, domain::offset_t, uint64_t>;

  static flow_bounds bounds_of(const domain::flow_limits& limits) {
    return {limits.concurrency,
            {limits.rate.messages, limits.rate.per_ms, limits.rate.burst}};
  }

  template <class Effect>
  void apply(const Effect&, domain::time_us) {}
  void apply(const domain::ensure_partition& effect, domain::time_us) {
    if (effect.queue == queue_)
      partitions_[effect.partition].name = effect.name;
  }
  void apply(const domain::append& effect, domain::time_us) {
    if (effect.queue == queue_)
      partitions_[effect.partition].next += effect.messages.size();
  }
  void apply(const domain::put_flow& effect, domain::time_us) {
    if (effect.queue != queue_)
      return;
    policies_.push_back(effect.policy);
    const auto policy = effect.policy.value_or(domain::flow_policy{});
    flow_rules rules{bounds_of(policy.group), policy.key_separator,
                     bounds_of(policy.per_key)};
    for (const auto& named : policy.keys)
      rules.keys[named.name] = bounds_of(named.limits);
    history_.policies.push_back(std::move(rules));
  }
  void apply(const domain::put_cursor& effect, domain::time_us stamp) {
    if (effect.queue != queue_)
      return;
    auto& partition = partitions_[effect.partition];
    const auto& cursor = effect.cursor;
    const auto before = std::exchange(partition.cursor, cursor);
    flow_event event{flow_event::kind::grant, partition.name, stamp,
                     cursor.expires_at};
    if (cursor.batch_start == cursor.batch_end) {
      event.type = flow_event::kind::end;
    } else if (!cursor.lease_id.nil() && cursor.lease_id == before.lease_id &&
               effect.closed_lease.nil()) {
      event.type = flow_event::kind::renewal;
    } else {
      const auto messages = cursor.batch_end - cursor.batch_start;
      event.messages = static_cast<int64_t>(messages);
      event.last_policy = last_policy();
      if (!cursor.lease_id.nil())
        event.first_policy = confirmed_when_sent_.at(cursor.lease_id);
      grants_[{cursor.lease_id, effect.partition, cursor.batch_start,
               messages}] = events();
      if (cursor.batch_start <= partition.delivered_below)
        partition.delivered_below =
          std::max(partition.delivered_below, cursor.batch_end);
    }
    if (cursor.cursor > partition.delivered_below)
      failures_.push_back("the cursor of " + partition.name +
                          " has passed a message that was never delivered");
    history_.events.push_back(std::move(event));
  }

  const domain::queue_id queue_;
  flow_history history_;
  // Parallel to those of the history.
  std::vector<std::optional<domain::flow_policy>> policies_{std::nullopt};
  size_t confirmed_ = 0;
  std::map<domain::uuid, size_t> confirmed_when_sent_; // by pop
  std::map<batch_id, size_t> grants_;                  // positions of events
  std::map<domain::partition_id, partition_state> partitions_;
  complaints failures_;
};

class flow_workload : public workload {
  static constexpr const char *queue = "mail.outgoing", *label = "mail";
  static constexpr uint32_t workers = 6, keys = 6, partitions_per_key = 5;
  static constexpr uint64_t backlog_max = 50;
  // Longer than a lease, the slowest token and a pause of the scan together.
  static constexpr uint32_t stall_ms = 6000;

public:
  flow_workload(world& cluster, const workload_options& options)
    : workload(cluster, options),
      group_(below(3) == 0 ? domain::queue_mode_group : "senders"),
      change_interval_us_((below(2) == 0 ? 1 : 8) * second) {}

  void prepare() override {
    domain::configure_queue request;
    request.tenant = options_.tenant;
    request.queue = queue;
    request.name_space = label;
    request.options.push_back({"retryLimit", false, 3, {}});
    const auto response = in_.insist(request);
    const auto* reply = std::get_if<domain::configure_reply>(&response);
    if (!reply)
      return in_.complain("the queue of the flow workload was not created");
    recorder_.emplace(reply->queue.id);
    in_.follow_log(in_.group_of(request),
                   [this](const auto& entry) { recorder_->apply(entry); });
    in_.insist(new_push(backlog_max));
    if (below(4) != 0)
      set_policy(changed_policy());
    until_done();
  }

  void start() override {
    for (uint32_t n = 0; n < workers; ++n)
      work();
    produce();
    administer();
  }

  complaints check() override {
    drain();
    drain();
    until_done();
    const auto response = in_.insist(describe());
    const auto* view = std::get_if<domain::flow_reply>(&response);
    if (!view || view->policy != recorder_->policy())
      failures_.push_back("the described flow policy is not the last one set");
    else if (failures_.empty() && view->usage.leased != 0)
      failures_.push_back(std::to_string(view->usage.leased) +
                          " leases are counted after the last ack");
    add(failures_, recorder_->check());
    return std::move(failures_);
  }

private:
  uint32_t one_of(std::initializer_list<uint32_t> values) {
    return values.begin()[below(values.size())];
  }
  static std::string key_name(uint64_t number) {
    return "k" + std::to_string(number);
  }
  // Low keys have more messages. With the separator "-", keys are split in two.
  std::string any_partition() {
    const auto key = key_name(below(1 + below(keys)));
    const auto number = below(partitions_per_key);
    return key + (number % 2 == 0 ? "/a-" : "/b-") + std::to_string(number);
  }

  // -- policies ---------------------------------------------------------------

  domain::flow_rate any_rate() {
    if (below(2) == 0)
      return {};
    return {one_of({3, 7, 20}), one_of({300, 1000}), one_of({1, 3, 12})};
  }
  domain::flow_limits any_limits() {
    return {one_of({0, 0, 1, 2, 3}), any_rate()};
  }
  std::vector<domain::named_key> any_named_keys() {
    std::vector<domain::named_key> named;
    for (uint32_t key = 0; key < keys; ++key)
      if (below(3) == 0)
        named.push_back({key_name(key), any_limits(), one_of({1, 3, 1000}),
                         static_cast<int64_t>(below(3)) - 1});
    return named;
  }
  // Most changes keep most limits, so that their buckets must carry over.
  std::optional<domain::flow_policy> changed_policy() {
    const auto& current = recorder_->policy();
    if (current && below(6) == 0)
      return std::nullopt;
    const auto changes = [&] { return !current || below(4) == 0; };
    auto policy = current.value_or(domain::flow_policy{});
    if (changes())
      policy.group.concurrency = one_of({0, 1, 2, 4});
    if (changes())
      policy.group.rate = any_rate();
    if (changes())
      policy.key_separator = std::array{"/", "/", "-", ""}[below(4)];
    if (changes())
      policy.per_key = any_limits();
    if (changes())
      policy.keys = any_named_keys();
    return policy;
  }

  domain::describe_flow describe() const {
    return {options_.tenant, group_, queue, keys};
  }

  client set_policy(std::optional<domain::flow_policy> policy) {
    client_scope scope{*this};
    const auto from = recorder_->last_policy();
    domain::set_flow request{options_.tenant, group_, queue, policy, {}};
    setting_policy_ = true;
    for (;;) {
      auto response = co_await in_.ask(request);
      if (response.as<domain::flow_reply>())
        break;
      co_await pause(second / 5);
    }
    recorder_->confirm(policy, from);
    setting_policy_ = false;
  }

  client administer() {
    client_scope scope{*this};
    for (;;) {
      co_await pause(change_interval_us_);
      if (working_ == 0)
        co_return;
      if (!setting_policy_)
        set_policy(changed_policy());
      if (below(2) == 0)
        co_await in_.ask(describe());
    }
  }

  // -- producer ---------------------------------------------------------------

  domain::transaction new_push(uint64_t messages) {
    auto request = call(domain::request_kind::push);
    while (request.pushes.size() < messages) {
      auto partition = any_partition();
      request.pushes.push_back(
        message(queue, std::move(partition), fresh_name("m"), "1"));
    }
    return request;
  }

  client produce() {
    client_scope scope{*this};
    while (working_ > 0) {
      if (recorder_->backlog() < backlog_max)
        co_await in_.ask(new_push(1 + below(12)));
      co_await pause(second / 2);
    }
  }

  // -- workers ----------------------------------------------------------------

  domain::pop new_pop() {
    domain::pop request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    request.queue = queue;
    request.group = group_;
    request.mode = domain::subscription_mode::all;
    request.batch = one_of({1, 2, 6});
    request.partitions = one_of({1, 1, 3});
    request.lease_seconds = one_of({1, 1, 3});
    recorder_->sent(request);
    return request;
  }

  domain::pop any_pop() {
    auto request = new_pop();
    request.wait = below(3) != 0;
    request.timeout_ms = one_of({100, 700, 1500});
    request.auto_ack = below(6) == 0;
    request.explain = below(30) == 0;
    if (const auto form = below(5); form == 0) {
      request.partition = any_partition();
    } else if (form == 1) {
      request.queue.reset();
      request.name_space = label;
    }
    return request;
  }

  /// The batch that the response leases; it is empty if there is none.
  domain::pop_reply receive(const domain::pop& request, const heard& response) {
    const auto* reply =
      response.reply ? domain::pop_reply_of(*response.reply) : nullptr;
    if (reply)
      recorder_->received(request, *reply);
    return reply && !request.auto_ack ? *reply : domain::pop_reply{};
  }

  domain::ack_item ack_of(const domain::pop_reply& batch,
                          const domain::popped_partition& popped,
                          size_t position) const {
    domain::ack_item ack;
    ack.transaction_id = popped.messages[position].transaction_id;
    ack.partition = popped.id;
    ack.group = group_;
    ack.through = has_exact_acks();
    ack.lease_id = to_string(batch.lease_id);
    return ack;
  }
  domain::transaction complete(const domain::pop_reply& batch) {
    auto request = call(domain::request_kind::ack);
    for (const auto& popped : batch.partitions)
      request.acks.push_back(ack_of(batch, popped, popped.messages.size() - 1));
    return request;
  }
  domain::transaction ack_first(const domain::pop_reply& batch) {
    using enum domain::ack_status;
    auto request = call(domain::request_kind::ack);
    for (const auto& popped : batch.partitions) {
      request.acks.push_back(ack_of(batch, popped, 0));
      request.acks.back().status =
        std::array{completed, failed, retry}[below(3)];
      request.acks.back().delay_ms = 0;
    }
    return request;
  }
  domain::commit_steps steps_with_next(const domain::pop_reply& batch) {
    domain::commit_steps request;
    request.tenant = options_.tenant;
    for (auto& ack : complete(batch).acks) {
      auto& body = request.steps.emplace_back().body;
      body = call(domain::request_kind::transaction);
      body.acks.push_back(std::move(ack));
    }
    request.next = new_pop();
    return request;
  }

  /// The delay after which an extension is in flight when the lease expires.
  int64_t until_last_moment(const domain::pop_reply& batch) {
    const auto now = in_.cluster_time(in_.group_of(describe()));
    const auto margin_us = static_cast<int64_t>(below(1000));
    const auto end = recorder_->lease_end(batch.partitions[0].id);
    return now ? std::clamp<int64_t>(end - *now - margin_us, 0, 3 * second) : 0;
  }

  client work() {
    client_scope scope{*this};
    ++working_;
    domain::pop_reply batch;
    while (more()) {
      if (batch.partitions.empty()) {
        const auto request = any_pop();
        auto response = co_await in_.ask(request);
        batch = receive(request, response);
      }
      co_await pause(second / 4);
      const auto held = std::exchange(batch, {});
      if (held.partitions.empty() || below(10) == 0)
        continue; // its lease expires
      if (below(5) == 0) {
        if (below(3) != 0)
          co_await in_.sleep(until_last_moment(held));
        domain::extend_lease extension{
          options_.tenant, to_string(held.lease_id), one_of({0, 1, 1, 2})};
        co_await in_.ask(std::move(extension));
        co_await pause(second / 4);
      }
      if (below(4) == 0)
        co_await in_.ask(ack_first(held));
      if (below(3) != 0) {
        co_await in_.ask(complete(held));
        continue;
      }
      const auto steps = steps_with_next(held);
      auto response = co_await in_.ask(steps);
      batch = receive(*steps.next, response);
    }
    --working_;
  }

  /// Consumes the rest under the last policy. Its pops wait, so they depend on
  /// being woken.
  client drain() {
    client_scope scope{*this};
    while (recorder_->backlog() > 0) {
      auto request = new_pop();
      request.wait = true;
      request.timeout_ms = stall_ms;
      const auto events = recorder_->events();
      auto response = co_await in_.ask(request);
      const auto batch = receive(request, response);
      if (!batch.partitions.empty()) {
        co_await in_.ask(complete(batch));
      } else if (!response.as<domain::pop_reply>()) {
        co_await pause(second / 5);
      } else if (recorder_->events() == events) {
        failures_.push_back(
          "a pop waited in vain while " + std::to_string(recorder_->backlog()) +
          " messages were left, under the policy " +
          (recorder_->policy() ? to_json(*recorder_->policy()) : "null"));
        co_return;
      }
    }
  }

  const std::string group_;
  const int64_t change_interval_us_;
  std::optional<flow_recorder> recorder_;
  uint32_t working_ = 0;
  bool setting_policy_ = false;
  complaints failures_;
};

} // namespace

std::unique_ptr<workload> flow_policies(world& cluster,
                                        const workload_options& options) {
  return std::make_unique<flow_workload>(cluster, options);
}

} // namespace queen::sim
