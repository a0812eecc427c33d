#include "net/client/sdk/batch_run.hpp"

#include <fmt/format.h>

namespace queen::sdk {

static bool is_valid_kv_key(const std::string& key) {
  constexpr size_t key_bytes_max = 512;
  return !key.empty() && key.size() <= key_bytes_max &&
         key.find('\0') == key.npos;
}

batch_run::batch_run(worker_context& worker, channel& link, alarm& timer,
                     leased_batch batch, next_batch_handler on_next)
  : worker_(worker), alarm_(timer), messages_(std::move(batch.messages)),
    ledger_(worker, link, messages_, std::move(batch.rows), lease_lost_,
            std::move(on_next)) {
  worker_.core.renewer().keep(messages_.front().lease_id, worker_.options.lease,
                              [this] {
                                lease_lost_ = true;
                                abort(abort_reason::lease_lost);
                              });
}

batch_run::~batch_run() {
  worker_.core.renewer().forget(messages_.front().lease_id);
}

void batch_run::abort(abort_reason reason) {
  auto expected = abort_reason::none;
  if (!abort_reason_.compare_exchange_strong(expected, reason))
    return;
  aborted_.request_stop();
  alarm_.ring_by(steady::now());
}

row_value batch_run::read(const row_id& row, size_t generation) {
  std::lock_guard lock{mutex_};
  if (ledger_.is_closed() || ledger_.generation() != generation)
    throw error{0, "aborted", "this step can no longer commit"};
  return ledger_.read(row);
}

std::string batch_run::output_partition(const message& input) {
  auto& name = input.partition;
  if (name.find('/') == name.npos || !worker_.source_traits().is_unordered)
    return name;
  // A replayed dead letter has a new id, but may be in its first partition.
  for (auto id : {&input.transaction_id, &input.original_transaction_id})
    if (name.ends_with("/" + *id))
      return name.substr(0, name.size() - id->size() - 1);
  return name.substr(0, name.rfind('/'));
}

std::optional<ack_options> batch_run::call_handler(step_context& context) {
  auto& input = context.input;
  try {
    if (worker_.source.schema)
      worker_.source.schema(input.data);
  } catch (const std::exception& failure) {
    return ack_options{
      ack_status::dlq,
      fmt::format("the payload fails its schema: {}", failure.what())};
  }
  if (worker_.options.state && !is_valid_kv_key(input.partition))
    return ack_options{ack_status::dlq,
                       "the partition name is not a valid state key: it needs "
                       "1 to 512 bytes without NUL"};
  try {
    step current{context};
    if (worker_.options.state)
      current.state(); // the commit checks its version even if it is not used
    handler_scope scope{true};
    worker_.handle(input, current);
    return std::nullopt;
  } catch (const non_retryable& failure) {
    return ack_options{ack_status::dlq, failure.what()};
  } catch (const retry_after& request) {
    return ack_options{ack_status::retry, request.what(), request.delay};
  } catch (const std::exception& failure) {
    return failure_ack(worker_, input, failure.what());
  } catch (...) {
    return failure_ack(worker_, input, "unknown exception");
  }
}

void batch_run::settle_abort() {
  if (abort_reason_ == abort_reason::lease_lost)
    return ledger_.abandon("the lease could not be renewed");
  // After a conflict the next message is an earlier one, which is not at fault.
  if (abort_reason_ == abort_reason::timeout && running_ &&
      running_->generation == ledger_.generation() && !ledger_.is_closed())
    ledger_.flush(failure_ack(worker_, messages_[ledger_.next_index()],
                              fmt::format("the handler timed out after {} ms",
                                          worker_.options.timeout.count())));
  // A conflict discards the finished steps, so a second round has none.
  while (!ledger_.is_closed())
    ledger_.flush(ack_options{ack_status::retry, "handed back unfinished"});
}

void batch_run::on_alarm() {
  std::lock_guard lock{mutex_};
  if (!running_ || ledger_.is_closed())
    return;
  if (steady::now() >= running_->deadline)
    abort(abort_reason::timeout);
  if (abort_reason_ != abort_reason::none)
    return settle_abort();
  if (auto began = steady::now(); began >= ledger_.flush_deadline()) {
    ledger_.flush();
    // The handler can neither read nor finish while a commit waits, for example
    // for a full queue, so that time does not count against its timeout.
    running_->deadline += steady::now() - began;
  }
  if (ledger_.is_closed())
    abort(abort_reason::lease_lost);
  else
    alarm_.ring_by(std::min(running_->deadline, ledger_.flush_deadline()));
}

void batch_run::run() {
  std::unique_lock lock{mutex_};
  while (!ledger_.is_closed()) {
    if (worker_.stopping || abort_reason_ != abort_reason::none)
      return settle_abort();
    step_context context{*this, worker_.options,
                         messages_[ledger_.next_index()], ledger_.generation()};
    running_ = {steady::now() + worker_.options.timeout, context.generation};
    alarm_.ring_by(std::min(running_->deadline, ledger_.flush_deadline()));
    lock.unlock();
    auto failure = call_handler(context);
    lock.lock();
    if (abort_reason_ != abort_reason::none)
      settle_abort();
    running_.reset();
    if (ledger_.is_closed() || ledger_.generation() != context.generation)
      continue;
    if (context.is_repeat) // what it read is still checked
      ledger_.finish({.reads = std::move(context.staged.reads)});
    else if (failure)
      ledger_.flush(failure);
    else
      ledger_.finish(std::move(context.staged));
  }
}

} // namespace queen::sdk
