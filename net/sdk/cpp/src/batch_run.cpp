#include "net/sdk/cpp/src/batch_run.hpp"

#include "net/sdk/cpp/src/error_text.hpp"

#include <fmt/format.h>

namespace queen::sdk {

batch_run::batch_run(worker_context& worker, channel& connection, size_t slot,
                     alarm& timer, leased_batch batch,
                     next_batch_handler on_next,
                     std::function<void()> on_wait_for_room)
  : worker_(worker), alarm_(timer),
    messages_(std::move(batch.messages)), link_{worker, connection, slot,
                                                lease_lost_,
                                                std::move(on_wait_for_room)},
    ledger_(link_, messages_, std::move(batch.rows), std::move(batch.markers),
            std::move(on_next)) {
  worker_.core.renewer().keep(messages_.front(), worker_.options.lease, [this] {
    lease_lost_ = true;
    abort(abort_reason::lease_lost);
  });
}

batch_run::~batch_run() {
  worker_.core.renewer().forget(messages_.front());
}

void batch_run::abort(abort_reason reason) {
  if (cancel_.request(reason))
    alarm_.ring_by(steady::now());
}

row_value batch_run::read(const row_id& row, size_t generation) {
  std::lock_guard lock{mutex_};
  if (ledger_.is_closed() || ledger_.generation() != generation)
    throw error{0, "aborted", "this step can no longer commit"};
  return ledger_.read(row);
}

std::optional<ack_options> batch_run::call_handler(step_context& context) {
  auto& input = context.input;
  try {
    if (worker_.source.schema)
      worker_.source.schema(input.data);
  } catch (...) {
    return worker_.failures(input).unprocessable(
      input, "the payload fails its schema: " + describe_exception());
  }
  if (worker_.options.state && !is_valid_kv_key(input.partition))
    return worker_.failures(input).unprocessable(
      input, "the partition name is not a valid state key: it needs "
             "1 to 512 bytes without NUL");
  try {
    context.run([&](step& current) {
      if (worker_.options.state)
        current.state(); // the commit checks its version even if it is not used
      worker_.handle(input, current);
    });
    return std::nullopt;
  } catch (...) {
    return worker_.failures(input).thrown(input, std::current_exception());
  }
}

void batch_run::settle_abort() {
  if (cancel_.reason() == abort_reason::lease_lost)
    return ledger_.abandon("the lease could not be renewed");
  // After a conflict the next message is an earlier one, which is not at fault.
  if (cancel_.reason() == abort_reason::timeout && running_ &&
      running_->generation == ledger_.generation() && !ledger_.is_closed() &&
      !ledger_.read_met_outage()) {
    auto& input = messages_[ledger_.next_index()];
    ledger_.fail(worker_.failures(input).failed(
      input, fmt::format("the handler timed out after {} ms",
                         worker_.options.timeout.count())));
  }
  // A conflict discards the finished steps, so a second round has none.
  while (!ledger_.is_closed())
    ledger_.flush(ack_options{ack_status::retry, "handed back unfinished"});
}

void batch_run::on_alarm() {
  std::lock_guard lock{mutex_};
  if (!running_ || ledger_.is_closed())
    return;
  if (steady::now() >= running_->deadline) {
    overdue_.emplace(worker_, messages_.front());
    abort(abort_reason::timeout);
  }
  if (cancel_.is_requested())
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

void batch_run::hand_back() const {
  link_.try_send(hand_back_request(messages_.front()));
}

bool batch_run::admit() {
  const auto& first = messages_.front();
  // A queue can become unordered after the worker has started.
  if (worker_.options.state &&
      first.partition.ends_with("/" + first.transaction_id)) {
    try {
      worker_.check_state(worker_.source_traits());
    } catch (const error&) {
      worker_.fail(std::current_exception());
      hand_back();
      return false;
    }
  }
  // A handler that obeys its stop token needs a moment to return.
  constexpr milliseconds return_time{100};
  const auto is_free = [&] { return !overdue_call::exists(worker_, first); };
  if (!sleep_unless(return_time, is_free))
    return true;
  link_.try_send(hand_back_request(first, std::chrono::seconds{1}));
  return false;
}

void batch_run::run() {
  if (!admit())
    return;
  run_steps();
  ledger_.join_hooks();
}

void batch_run::run_steps() {
  std::unique_lock lock{mutex_};
  while (!ledger_.is_closed()) {
    if (worker_.stopping || cancel_.is_requested())
      return settle_abort();
    if (!ledger_.prepare_step())
      continue;
    const auto generation = ledger_.generation();
    const auto began = steady::now();
    step_context context{
      worker_, messages_[ledger_.next_index()],
      [this, generation](const row_id& row) { return read(row, generation); },
      cancel_};
    running_ = {began + worker_.options.timeout, generation};
    alarm_.ring_by(std::min(running_->deadline, ledger_.flush_deadline()));
    lock.unlock();
    auto failure = call_handler(context);
    lock.lock();
    overdue_.reset();
    ledger_.end_handler(steady::now() - began);
    if (cancel_.is_requested())
      settle_abort();
    running_.reset();
    if (ledger_.is_closed() || ledger_.generation() != generation)
      continue;
    if (failure)
      ledger_.fail(*failure);
    else
      ledger_.finish(context.take_effects());
  }
}

} // namespace queen::sdk
