// An unordered queue and an ordered one, both with removal of idle partitions,
// backoff and a size limit. Their first messages are pushed a dedup window
// before the run, so their partitions become due while the faults last. Clients
// aim pushes, timers, seeks, acks and waiting pops at those partitions.

#include "actors/domain/stored_rows.hpp"
#include "config/ensure.hpp"
#include "tests/sim/accounts.hpp"
#include "tests/sim/workloads/overload_gauge.hpp"
#include "tests/sim/workloads/queue_model.hpp"
#include "tests/sim/workloads/workloads.hpp"

#include <array>
#include <deque>

namespace queen::sim {

namespace {

class jobs_workload : public workload {
  static constexpr uint32_t window_seconds = 900, old_partitions = 14;
  static constexpr int64_t old_spread_us = 8 * second;
  static constexpr int64_t janitor_interval_us = second;
  // Enough for a survey, or for a few rounds of the janitor.
  static constexpr int64_t settle_us = 4 * second;
  static constexpr uint32_t no_limit_bytes = 1 << 30;

  static constexpr std::string_view filtering = "ones", conflating = "latest",
                                    seeking = "seeker";
  static constexpr std::array groups{domain::queue_mode_group, filtering,
                                     conflating, seeking};
  static constexpr std::string_view matching_prefix = R"({"n":1)";

public:
  using workload::workload;

  void prepare() override;
  void start() override;
  complaints check() override;
  complaints check_last() override;

private:
  /// When a queue gets `idlePartitionSeconds` and `maxStoredBytes`.
  enum class adoption : uint8_t { at_creation, with_old_data, during_faults };
  struct job_queue {
    queue_model model;
    adoption adopts;
    uint32_t idle_seconds;
    std::vector<std::string> old_names = {};
    std::set<domain::partition_id> raced = {};
    std::vector<domain::ack_item> old_acks = {};
    int64_t fullness_changed_at = 0;

    const std::string& name() const { return model.queue().name; }
    bool unordered() const { return model.queue().options.unordered; }
  };
  using option_list = std::vector<domain::option_change>;
  using delivery_key = std::pair<std::string, domain::uuid>; // group, message

  static domain::option_change option(const char* name, uint32_t value) {
    return {name, false, value, {}};
  }
  template <class Items>
  auto& any_of(Items& items) {
    return items[below(items.size())];
  }
  uint32_t raft_group() const {
    return in_.group_of(domain::list_queues{options_.tenant});
  }
  /// Returns false if the condition does not hold within a minute.
  bool run_until(const std::function<bool()>& condition) {
    for (const auto end = in_.now_us() + 60 * second;
         !condition() && in_.now_us() < end;)
      in_.run_until(in_.now_us() + second / 5);
    return condition();
  }

  // -- queues -----------------------------------------------------------------

  domain::configure_queue configuration(const std::string& queue,
                                        option_list options) const {
    domain::configure_queue request;
    request.tenant = options_.tenant;
    request.queue = queue;
    request.options = std::move(options);
    return request;
  }
  void configure(const job_queue& queue, option_list options) {
    in_.insist(configuration(queue.name(), std::move(options)));
  }

  void create(const char* name, bool unordered) {
    const auto adopts = static_cast<adoption>(below(3));
    const bool at_once = adopts == adoption::at_creation;
    // The longer time ends after the partition's rows have been erased.
    const uint32_t idle_seconds = below(3) == 0 ? window_seconds + 3 : 60;
    const auto response = in_.insist(configuration(
      name, {option("unordered", unordered),
             option("retentionEnabled", 0),
             option("completedRetentionSeconds", 1),
             option("dedupWindowSeconds", window_seconds),
             option("deliveryLimit", 0),
             option("retryLimit", 3),
             option("retryDelay", 100),
             option("retryDelayMax", 300),
             {"retryBackoff", false, 0, {}, below(2) == 0 ? 1.5 : 2.5},
             {"retryJitter", false, 0, {}, below(3) == 0 ? 0 : 0.25},
             option("idlePartitionSeconds", at_once ? idle_seconds : 0),
             option("maxStoredBytes", at_once ? no_limit_bytes : 0)}));
    const auto* reply = std::get_if<domain::configure_reply>(&response);
    if (!reply)
      return in_.complain(std::string{"queue "} + name + " was not created");
    auto& queue = queues_.emplace_back(
      job_queue{{reply->queue, std::string{seeking}}, adopts, idle_seconds});
    in_.follow_log(raft_group(), [this, &queue](const auto& entry) {
      const bool was_full = queue.model.is_full();
      for (auto& failure : queue.model.apply(entry))
        in_.complain(std::move(failure));
      if (queue.model.is_full() != was_full)
        queue.fullness_changed_at = in_.now_us();
    });
    for (const auto group : groups)
      in_.insist(new_pop(queue, group));
  }

  // The API would reject so small a limit. It is drawn around the current size,
  // so that queues fill up, and accept pushes again when old rows are erased.
  option_list adopted_options(const job_queue& queue) {
    const auto bytes = static_cast<uint32_t>(queue.model.stored_bytes());
    const std::array limits{1 + bytes * 3 / 4, 200 + bytes, no_limit_bytes};
    return {option("idlePartitionSeconds", queue.idle_seconds),
            option("maxStoredBytes", any_of(limits))};
  }

  client adopt_options(job_queue& queue) {
    client_scope scope{*this};
    const auto request = configuration(queue.name(), adopted_options(queue));
    for (bool adopted = false; !adopted;) {
      co_await pause(3 * second);
      auto response = co_await in_.ask(request);
      adopted = response.as<domain::configure_reply>() != nullptr;
    }
  }

  // -- pushes and timers ------------------------------------------------------

  /// The full name of a partition that does not exist yet.
  std::string new_name(const job_queue& queue) {
    return fresh_name(queue.unordered() ? "acme/j" : "p");
  }

  /// A message that is stored in the partition of this name.
  domain::push_item message_for(const job_queue& queue, const std::string& name,
                                size_t padding = 0) {
    auto payload = R"({"n":)" + std::to_string(below(3)) + R"(,"pad":")" +
                   std::string(padding, 'x') + R"("})";
    const auto slash = name.find('/');
    auto id = queue.unordered() ? name.substr(slash + 1)
              : below(3) == 0   ? std::string{"repeated"}
                                : fresh_name("m");
    auto item = message(queue.name(), name.substr(0, slash), std::move(id),
                        std::move(payload));
    if (below(4) == 0)
      item.headers = R"({"h":"1"})";
    return item;
  }

  /// A partition gets all of its old messages in one row, because the janitor
  /// would return to a second row only a minute after the first.
  void push_old(job_queue& queue) {
    const auto name = queue.old_names.emplace_back(new_name(queue));
    auto request = call(domain::request_kind::push);
    for (auto n = queue.unordered() ? 1 : 1 + below(3); n > 0; --n)
      request.pushes.push_back(
        message_for(queue, name, options_.large ? 60 << 10 : 100));
    in_.insist(request);
  }

  void add_trace(const job_queue& queue) {
    const auto& [id, partition] = *queue.model.partitions().rbegin();
    domain::add_trace request{options_.tenant, {}};
    request.record.id = in_.fresh_uuid();
    request.record.partition = id;
    request.record.transaction_id = partition.messages.at(0).transaction_id;
    request.record.names = {"job"};
    request.record.data = domain::slice::own("1");
    in_.insist(request);
  }

  client push(job_queue& queue, std::string name) {
    client_scope scope{*this};
    auto request = call(domain::request_kind::push);
    request.pushes.push_back(message_for(queue, name));
    auto response = co_await in_.ask(std::move(request));
    const auto* reply = response.as<domain::transaction_reply>();
    if (!reply)
      co_return;
    const bool refused = reply->reason == domain::abort_reason::queue_full;
    const auto subject = "a push to " + name + " of " + queue.name();
    if (!refused && response.end() != fate::done)
      in_.complain(subject + " was rejected: " + reply->error);
    else if (!refused && !queue.model.has_appended(reply->pushes[0].message_id))
      in_.complain(subject + " was confirmed, but is not in the log");
    if (response.end() == fate::done && reply->pushes[0].duplicate)
      co_return; // it needs no room
    if (in_.calm(response.when.asked) && refused != queue.model.is_full() &&
        queue.fullness_changed_at + settle_us < response.when.asked)
      in_.complain(
        subject + (refused ? " was refused at " : " was taken at ") +
        std::to_string(queue.model.stored_bytes()) + " of " +
        std::to_string(queue.model.queue().options.max_stored_bytes) +
        " bytes");
  }

  /// Loads the partition without writing to it.
  domain::transaction explained_push(const job_queue& queue,
                                     const std::string& name) {
    auto request = call(domain::request_kind::transaction);
    request.explain = true;
    request.pushes.push_back(message_for(queue, name));
    return request;
  }

  domain::transaction timer(const job_queue& queue, const std::string& name,
                            int64_t delay_us) {
    auto item = message_for(queue, name);
    auto request = call(domain::request_kind::timers);
    auto& op = request.timers.emplace_back();
    op.queue = item.queue;
    op.timer_key = fresh_name("t");
    op.partition = item.partition;
    op.txn = item.transaction_id;
    op.message_id = item.message_id;
    op.payload = item.payload;
    op.delay_us = delay_us;
    return request;
  }

  // -- consumers --------------------------------------------------------------

  domain::pop new_pop(const job_queue& queue, std::string_view group) {
    domain::pop request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    request.queue = queue.name();
    request.group = group;
    if (group != conflating)
      request.mode = domain::subscription_mode::all;
    request.conflation = group == conflating;
    if (group == filtering)
      request.where = "data.n = 1";
    request.batch = 1 + static_cast<uint32_t>(below(6));
    request.partitions = 1 + static_cast<uint32_t>(below(4));
    request.autopilot = below(4) == 0;
    request.lease_seconds = 1;
    return request;
  }

  void record_delivery(const std::string& group,
                       const domain::message_view& delivered, int64_t sent_at) {
    const delivery_key key{group, delivered.message_id};
    received_.insert(key);
    const auto subject =
      std::string{delivered.transaction_id} + " was delivered to " + group;
    if (group == filtering && !delivered.payload.starts_with(matching_prefix))
      in_.complain(subject + ", whose filter rejects it");
    if (const auto acked = acked_at_.find(key);
        acked != acked_at_.end() && acked->second < sent_at && group != seeking)
      in_.complain(subject + " after its ack");
  }

  /// Some messages fail until they are dead letters, and others now and then.
  domain::ack_item ack_for(const domain::pop_reply& batch,
                           const domain::popped_partition& popped) {
    using enum domain::ack_status;
    const auto& first = popped.messages.front();
    domain::ack_item ack;
    if (batch.group == domain::queue_mode_group &&
        domain::id_hash(first.transaction_id) % 7 == 0)
      ack.status = failed;
    else if (below(8) == 0)
      ack.status = std::array{failed, failed, retry, dlq}[below(4)];
    ack.transaction_id =
      (ack.status == completed ? popped.messages.back() : first).transaction_id;
    ack.partition = popped.id;
    ack.group = batch.group;
    ack.through = has_exact_acks();
    ack.lease_id = to_string(batch.lease_id);
    return ack;
  }

  /// Pops once, and acks what it gets. `on_reply` may be null.
  client consume(job_queue& queue, domain::pop request,
                 std::function<void(const domain::pop_reply&)> on_reply = {}) {
    client_scope scope{*this};
    auto popped = co_await in_.ask(request);
    const auto* batch = popped.as<domain::pop_reply>();
    if (batch && on_reply)
      on_reply(*batch);
    if (!batch || batch->partitions.empty())
      co_return;
    auto acks = call(domain::request_kind::ack);
    for (const auto& partition : batch->partitions) {
      if (queue.unordered() && partition.messages.size() > 1)
        in_.complain("several jobs share the lease of " + partition.partition);
      for (const auto& delivered : partition.messages)
        record_delivery(request.group, delivered, popped.when.asked);
      acks.acks.push_back(ack_for(*batch, partition));
    }
    if (below(15) == 0)
      co_return; // the lease expires
    auto response = co_await in_.ask(acks);
    if (response.end() != fate::done)
      co_return;
    const auto& results = response.as<domain::transaction_reply>()->acks;
    for (size_t i = 0; i < results.size(); ++i) {
      if (!results[i].success ||
          acks.acks[i].status != domain::ack_status::completed)
        continue;
      queue.old_acks.push_back(acks.acks[i]);
      for (const auto& completed : batch->partitions[i].messages)
        acked_at_.try_emplace({request.group, completed.message_id},
                              response.when.answered);
    }
  }

  /// Starts a pop for each group that has a backlog. Returns false if none has.
  bool consume_backlogs() {
    bool found = false;
    for (auto& queue : queues_)
      for (const auto group : groups)
        if (queue.model.has_backlog(std::string{group})) {
          consume(queue, new_pop(queue, group));
          found = true;
        }
    return found;
  }

  void drain() {
    const auto has_timers = [](auto& queue) {
      return queue.model.has_timers();
    };
    if (!run_until([&] {
          return !consume_backlogs() &&
                 std::none_of(queues_.begin(), queues_.end(), has_timers);
        }))
      in_.complain("messages or timers of the jobs workload are stuck");
    until_done();
  }

  domain::pop waiting_pop(const job_queue& queue, std::string_view group,
                          uint32_t timeout_ms) {
    auto request = new_pop(queue, group);
    request.wait = true;
    request.timeout_ms = timeout_ms;
    return request;
  }

  // -- other requests ---------------------------------------------------------

  /// Only seeks back, so that the group must still receive every message.
  domain::move_group seek(const job_queue& queue, const std::string& name) {
    domain::move_group request;
    request.tenant = options_.tenant;
    request.group = seeking;
    request.queue = queue.name();
    if (below(2) == 0)
      request.partition = name;
    request.keeps_subscription = below(3) == 0;
    request.to = request.keeps_subscription ? domain::group_target::nowhere
                                            : domain::group_target::time;
    return request;
  }

  client repeat_ack(job_queue& queue, std::string name) {
    client_scope scope{*this};
    const auto& partitions = queue.model.partitions();
    const auto ack = std::find_if(
      queue.old_acks.begin(), queue.old_acks.end(),
      [&](auto& old) { return partitions.at(old.partition).name == name; });
    if (ack == queue.old_acks.end())
      co_return;
    const bool removed = partitions.at(ack->partition).removed;
    auto request = call(domain::request_kind::ack);
    request.acks.push_back(*ack);
    auto response = co_await in_.ask(std::move(request));
    if (removed && response.end() == fate::done &&
        response.as<domain::transaction_reply>()->acks.at(0).success)
      in_.complain("an ack with the old id of " + name + " was accepted");
  }

  client replay(job_queue& queue) {
    client_scope scope{*this};
    std::vector<domain::uuid> letters;
    for (const auto& [id, partition] : queue.model.partitions())
      letters.insert(letters.end(), partition.dead_letters.begin(),
                     partition.dead_letters.end());
    if (letters.empty())
      co_return;
    domain::replay_dead_letter request;
    request.request_id = in_.fresh_uuid();
    request.tenant = options_.tenant;
    request.id = any_of(letters);
    auto response = co_await in_.ask(request);
    const auto* reply = response.as<domain::replay_reply>();
    if (reply && reply->outcome == domain::replay_reply::result::moved &&
        !queue.model.has_appended(reply->pushed.message_id))
      in_.complain("a replayed dead letter is not in the log");
  }

  // -- clients ----------------------------------------------------------------

  /// Uses the partition in some way after the delay.
  client use_partition(job_queue& queue, std::string name, int64_t delay_us) {
    client_scope scope{*this};
    const auto use = below(8);
    if (use == 0) {
      co_await in_.ask(timer(queue, name, delay_us));
      co_return;
    }
    if (below(3) == 0) {
      auto request = waiting_pop(queue, any_of(groups), 3000);
      request.partition = name;
      consume(queue, std::move(request));
    }
    co_await in_.sleep(delay_us);
    if (use == 1)
      co_await in_.ask(seek(queue, name));
    else if (use == 2)
      co_await in_.ask(explained_push(queue, name));
    else if (use == 3)
      repeat_ack(queue, name);
    if (use > 3 || below(2) == 0)
      push(queue, name);
  }

  /// A partition is removed in the janitor's step after the one that emptied
  /// it, so that is the moment to aim at.
  void race_removals(job_queue& queue, domain::time_us now) {
    for (const auto& [id, partition] : queue.model.partitions())
      if (partition.is_empty() && queue.raced.insert(id).second &&
          below(4) != 0) {
        const auto spread_us = static_cast<int64_t>(below(2000)) - 1000;
        const auto at = partition.emptied_at + janitor_interval_us + spread_us;
        use_partition(queue, partition.name,
                      std::clamp<int64_t>(at - now, 0, 2 * second));
      }
  }

  client run_clients() {
    client_scope scope{*this};
    while (more()) {
      auto& queue = any_of(queues_);
      if (const auto now = in_.cluster_time(raft_group()))
        race_removals(queue, *now);
      const bool is_overloaded = load_.is_overloaded();
      const auto action = below(16);
      if (action < 2)
        use_partition(queue, any_of(queue.old_names), 0);
      else if (action == 2)
        use_partition(queue, new_name(queue), second / 2);
      else if (action == 3)
        replay(queue);
      else if (action == 4)
        consume(queue, waiting_pop(queue, any_of(groups), 2000));
      else if (action < 8 && !is_overloaded)
        consume_backlogs();
      co_await pause(second / 8);
    }
  }

  // -- final checks -----------------------------------------------------------

  /// Conflation takes such a copy to be as old as its original.
  static bool is_replay(const queue_model::stored_message& stored) {
    return stored.transaction_id.starts_with("dlq:");
  }
  void await_removals(const job_queue& queue);
  complaints check_deliveries(const job_queue& queue) const;
  complaints check_stored(const job_queue& queue);
  complaints check_nothing_left() const;

  std::deque<job_queue> queues_;
  std::set<delivery_key> received_;
  std::map<delivery_key, int64_t> acked_at_;
  overload_gauge load_{in_};
};

void jobs_workload::prepare() {
  create("jobs", true);
  create("ordered-jobs", false);
  // Retention ignores the default group until that has a cursor.
  const auto first_due = in_.now_us() + window_seconds * second;
  for (auto& queue : queues_)
    push_old(queue);
  drain();
  for (auto& queue : queues_)
    configure(queue, {option("retentionEnabled", 1)});
  for (uint32_t n = 1; n < old_partitions; ++n) {
    for (auto& queue : queues_) {
      push_old(queue);
      if (n % 4 == 0)
        add_trace(queue);
    }
    consume_backlogs();
    in_.run_until(in_.now_us() + old_spread_us / old_partitions);
  }
  drain();
  in_.run_until(in_.now_us() + settle_us);
  for (auto& queue : queues_) {
    push_old(queue); // nobody has read it when its dedup window ends
    if (queue.adopts != adoption::during_faults)
      configure(queue, adopted_options(queue));
  }
  in_.skip_time(first_due - in_.now_us());
}

void jobs_workload::start() {
  for (auto& queue : queues_)
    if (queue.model.queue().options.idle_partition_seconds == 0)
      adopt_options(queue);
  run_clients();
}

complaints jobs_workload::check() {
  for (auto& queue : queues_)
    configure(queue, {option("maxStoredBytes", no_limit_bytes)});
  drain();
  complaints out = check_accounts(in_);
  for (auto& queue : queues_) {
    add(out, check_deliveries(queue));
    add(out, check_stored(queue));
  }
  return out;
}

// Lets every partition expire while a pop waits for one of them by name, and
// then creates that one again.
complaints jobs_workload::check_last() {
  for (auto& queue : queues_)
    configure(queue, {option("idlePartitionSeconds", 0)});
  in_.skip_time((window_seconds + 100) * second);
  complaints out;
  for (auto& queue : queues_) {
    const auto name = any_of(queue.old_names);
    auto request = waiting_pop(queue, conflating, 30'000);
    request.partition = name;
    consume(queue, std::move(request), [this, name](const auto& batch) {
      if (batch.partitions.empty())
        in_.complain("a waiting pop missed the recreated partition " + name);
    });
    in_.run_until(in_.now_us() + settle_us);
    configure(queue, {option("idlePartitionSeconds", queue.idle_seconds)});
    await_removals(queue);
    add(out, check_accounts(in_));
    domain::remove_dead_letters purge;
    purge.tenant = options_.tenant;
    purge.queue = queue.name();
    in_.insist(purge);
    await_removals(queue);
    add(out, check_accounts(in_));
    add(out, check_stored(queue));
    auto recreation = call(domain::request_kind::push);
    recreation.pushes.push_back(message_for(queue, name));
    in_.insist(recreation);
    until_done();
  }
  add(out, check_nothing_left());
  // Retention must wait for the default group, whose cursors were all removed.
  for (const auto group : {filtering, conflating, seeking})
    for (auto& queue : queues_)
      consume(queue, new_pop(queue, group));
  in_.run_until(in_.now_us() + settle_us);
  drain();
  for (auto& queue : queues_)
    add(out, check_deliveries(queue));
  return out;
}

void jobs_workload::await_removals(const job_queue& queue) {
  const auto& partitions = queue.model.partitions();
  const auto overdue = [&] {
    return std::find_if(partitions.begin(), partitions.end(), [](auto& each) {
      return !each.second.removed && each.second.dead_letters.empty();
    });
  };
  if (!run_until([&] { return overdue() == partitions.end(); }))
    in_.complain("the idle partition " + overdue()->second.name + " of " +
                 queue.name() + " is not removed");
}

complaints jobs_workload::check_deliveries(const job_queue& queue) const {
  complaints out;
  for (const auto& [id, partition] : queue.model.partitions())
    for (const auto& stored : partition.messages)
      for (const auto group : groups) {
        const bool passed_over =
          (group == filtering &&
           !stored.payload.starts_with(matching_prefix)) ||
          (group == conflating &&
           (&stored != &partition.messages.back() || is_replay(stored)));
        if (!passed_over &&
            !received_.contains({std::string{group}, stored.id}))
          out.push_back(stored.transaction_id + " in " + partition.name +
                        " of " + queue.name() + " never reached " +
                        std::string{group});
      }
  return out;
}

// check_accounts finds the rows within the queue that a removal leaves behind.
complaints jobs_workload::check_stored(const job_queue& queue) {
  if (!run_until([this] { return in_.lagging().empty(); }))
    return in_.lagging();
  const auto& store = in_.leader_store(raft_group());
  const auto has_rows = [&](const std::string& prefix) {
    const auto rows = store.scan(prefix, domain::key::prefix_end(prefix));
    rows->seek(prefix);
    return rows->valid();
  };
  complaints out;
  const auto queue_id = queue.model.queue().id;
  for (const auto& [id, partition] : queue.model.partitions()) {
    const auto subject = "partition " + partition.name + " of " + queue.name();
    if (has_rows(domain::key::partition(queue_id, id)) == partition.removed)
      out.push_back("the log and the store disagree on whether " + subject +
                    " exists");
    if (partition.removed &&
        has_rows(domain::key::traces_of_partition(options_.tenant, id)))
      out.push_back("the removed " + subject + " has left traces");
  }
  const auto accounts = domain::read_row<domain::queue_accounts>(
    store, domain::key::accounts(queue_id));
  if (!accounts || accounts->stored_bytes != queue.model.stored_bytes())
    out.push_back("the log and the store disagree on the size of " +
                  queue.name());
  return out;
}

// The janitor's scan erases lease rows, and it has run since the last lease.
complaints jobs_workload::check_nothing_left() const {
  const auto& store = in_.leader_store(raft_group());
  complaints out;
  const auto names = domain::key::trace_names(options_.tenant);
  const auto traces = store.scan(names, domain::key::prefix_end(names));
  if (traces->seek(names); traces->valid())
    out.push_back("the name of a trace is left after the last partition");
  const auto leases = domain::key::all_leases();
  const auto rows = store.scan(leases, domain::key::prefix_end(leases));
  for (rows->seek(leases); rows->valid(); rows->next()) {
    domain::uuid lease;
    domain::partition_id id = 0;
    ENSURE(domain::key::parse_lease(rows->key(), lease, id));
    for (const auto& queue : queues_)
      if (const auto found = queue.model.partitions().find(id);
          found != queue.model.partitions().end() && found->second.removed)
        out.push_back("the removed partition " + found->second.name + " of " +
                      queue.name() + " has left a lease row");
  }
  return out;
}

} // namespace

std::unique_ptr<workload> jobs(world& cluster,
                               const workload_options& options) {
  return std::make_unique<jobs_workload>(cluster, options);
}

} // namespace queen::sim
