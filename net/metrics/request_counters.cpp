#include "net/metrics/request_counters.hpp"

#include "net/metrics/operation_names.hpp"

namespace queen::net {

namespace {

std::string_view verdict_of(domain::abort_reason reason) {
  return reason == domain::abort_reason::none ? "committed" : to_string(reason);
}

/// A read is "done" if it found a value, a write if it was applied.
std::string_view result_of(const domain::kv_result& outcome) {
  if (outcome.lock)
    return outcome.lock->done ? "done" : "refused";
  bool reads = outcome.kind == domain::kv_op_kind::get;
  return (reads ? outcome.found : outcome.applied || !outcome.rows.empty())
           ? "done"
           : "refused";
}

} // namespace

usage request_counters::totals() const {
  std::lock_guard lock{mutex_};
  auto out = taken_;
  for (auto& [key, row] : usage_.rows())
    out.add(row);
  return out;
}

http_counts request_counters::http() const {
  std::lock_guard lock{mutex_};
  return http_;
}

std::map<std::string, uint64_t> request_counters::verdicts() const {
  std::lock_guard lock{mutex_};
  return verdicts_;
}

request_counters::operation_counts request_counters::operations() const {
  std::lock_guard lock{mutex_};
  return operations_;
}

void request_counters::record_command(size_t pushes) {
  commands_.fetch_add(1, std::memory_order_relaxed);
  pushes_.fetch_add(pushes, std::memory_order_relaxed);
}

void request_counters::record_response(uint16_t route, unsigned status,
                                       std::chrono::microseconds duration) {
  std::lock_guard lock{mutex_};
  http_.add(route, status, duration);
}

void request_counters::record_reply(const domain::command& command,
                                    const domain::reply& reply,
                                    const reply_context& context) {
  auto* results = std::get_if<domain::steps_reply>(&reply);
  if (auto* transaction = std::get_if<domain::transaction>(&command)) {
    count_transaction(*transaction,
                      std::get_if<domain::transaction_reply>(&reply), context);
  } else if (auto* pop = std::get_if<domain::pop>(&command)) {
    count_pop(*pop, std::get_if<domain::pop_reply>(&reply), context,
              context.elapsed_us);
  } else if (auto* batch = std::get_if<domain::commit_steps>(&command);
             batch && results) {
    for (size_t i = 0;
         i < std::min(batch->steps.size(), results->results.size()); ++i)
      count_transaction(
        batch->steps[i].body,
        std::get_if<domain::transaction_reply>(&results->results[i]), context);
    if (batch->next && results->next)
      count_pop(*batch->next, std::get_if<domain::pop_reply>(&*results->next),
                context, 0);
  } else if (auto* fetched = std::get_if<domain::fetch_reply>(&reply)) {
    std::lock_guard lock{mutex_};
    usage_.count(std::get<domain::fetch>(command), *fetched);
  }
}

void request_counters::count_pop(const domain::pop& command,
                                 const domain::pop_reply* reply,
                                 const reply_context& context,
                                 uint64_t waited_us) {
  if (command.explain || (!reply && !command.older_sdk))
    return;
  std::lock_guard lock{mutex_};
  latest_ = context.time;
  // A refused worker is listed, so that an alert can name it.
  if (!reply)
    return pipeline_.count(command, {}, context.client_address, context.time);
  for (const auto& batch : reply->partitions)
    partitions_.insert(batch.id, batch.queue);
  usage_.count(command, *reply, context.time.now, waited_us / 1000);
  pipeline_.count(command, *reply, context.client_address, context.time);
}

void request_counters::count_transaction(const domain::transaction& command,
                                         const domain::transaction_reply* reply,
                                         const reply_context& context) {
  if (!reply || command.explain)
    return;
  auto facts = facts_of(command, *reply);
  std::unique_lock lock{mutex_};
  latest_ = context.time;
  count_outcomes(command, *reply);
  if (!facts)
    return;
  if (facts->has_writes)
    usage_.record_commit(command.tenant, context.elapsed_us);
  if (partitions_.name_queues(*facts, context.store) ||
      deferred_runs_ >= deferred_runs_max) {
    usage_.count(*facts);
    pipeline_.count(*facts, context.time);
    return;
  }
  const bool has_task = deferred_runs_ != 0;
  deferred_runs_ += facts->runs();
  deferred_.push_back({std::move(*facts), &context.store});
  lock.unlock();
  if (!has_task)
    background_([this] { count_deferred(); });
}

void request_counters::count_outcomes(const domain::transaction& command,
                                      const domain::transaction_reply& reply) {
  if (command.kind == domain::request_kind::transaction) {
    transactions_ += reply.reason == domain::abort_reason::none;
    ++verdicts_[std::string{verdict_of(reply.reason)}];
  }
  for (size_t i = 0; i < std::min(command.kv.size(), reply.kv.size()); ++i) {
    auto& op = command.kv[i];
    std::array<std::string_view, 3> key{op.lock ? "lock" : "kv",
                                        op.lock ? name_of(op.lock->kind)
                                                : name_of(op.kind),
                                        result_of(reply.kv[i])};
    ++operations_[key];
  }
}

void request_counters::count_deferred() {
  std::unique_lock lock{mutex_};
  for (auto& [facts, store] : std::exchange(deferred_, {})) {
    lock.unlock();
    for (auto& run : facts.acks)
      if (run.queue.empty())
        run.queue = read_queue_name(*store, run.partition);
    lock.lock();
    usage_.count(facts);
    pipeline_.count(facts, latest_);
    deferred_runs_ -= facts.runs();
  }
  const bool has_more = deferred_runs_ != 0;
  lock.unlock();
  // A new task, so that other reads get their turn.
  if (has_more)
    background_([this] { count_deferred(); });
}

void request_counters::record_internal(const domain::uuid& tenant,
                                       std::string_view queue,
                                       uint64_t messages, traffic_time time) {
  std::lock_guard lock{mutex_};
  latest_.second = time.second;
  usage_.count_internal(tenant, queue, messages);
  pipeline_.count_internal(tenant, queue, messages, time);
}

void request_counters::record_samples(const usage_map& rows) {
  std::lock_guard lock{mutex_};
  for (const auto& [key, row] : rows)
    usage_.record_sample(key, row);
}

void request_counters::expire(int64_t second) {
  std::lock_guard lock{mutex_};
  pipeline_.expire(second);
}

traffic_report request_counters::traffic(const domain::uuid& tenant,
                                         int64_t second) const {
  std::lock_guard lock{mutex_};
  return pipeline_.report(tenant, second);
}

usage_map request_counters::rows() const {
  std::lock_guard lock{mutex_};
  return usage_.rows();
}

usage_map request_counters::take_rows() {
  std::lock_guard lock{mutex_};
  for (const auto& [key, row] : usage_.rows())
    taken_.add(row);
  return usage_.take();
}

} // namespace queen::net
