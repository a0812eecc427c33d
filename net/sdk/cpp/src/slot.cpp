#include "net/sdk/cpp/src/slot.hpp"

namespace queen::sdk {

slot::slot(worker_context& worker, size_t index)
  : worker_(worker), index_(index), link_(worker.core.open_channel()),
    alarm_([this] {
      try {
        if (auto batch = current())
          batch->on_alarm();
      } catch (...) {
        worker_.fail(std::current_exception());
      }
    }) {}

void slot::set_current(std::shared_ptr<batch_run> batch) {
  std::lock_guard lock{mutex_};
  auto change = (batch ? 1 : 0) - (current_ ? 1 : 0);
  worker_.monitor.update([&](worker_health& health) { health.busy += change; });
  current_.swap(batch);
}

std::shared_ptr<batch_run> slot::current() {
  std::lock_guard lock{mutex_};
  return current_;
}

void slot::abort() {
  if (auto batch = current())
    batch->abort(abort_reason::shutdown);
}

bool slot::admit_suspect(const message& first) {
  if (!first.after_expiry || !worker_.expiries.is_suspect(
                               first, worker_.source_traits().delivery_limit))
    return true;
  auto gate = std::make_unique<suspect_gate>();
  if (gate->is_held()) {
    next_gate_ = std::move(gate);
    return true;
  }
  // It must not wait under its lease, where a crash would count against it.
  auto request = hand_back_request(first, std::chrono::seconds{1});
  request.stop = &worker_.aborting;
  worker_.send(link_, std::move(request),
               [this](auto&) { return !worker_.stopping; });
  return false;
}

void slot::enqueue(leased_batch batch) {
  if (batch.messages.empty() || !admit_suspect(batch.messages.front()))
    return;
  next_batch_handler on_next;
  // `before_pop` must be able to hold back every pop.
  if (!worker_.options.before_pop)
    on_next = [this](leased_batch next) { enqueue(std::move(next)); };
  next_ = std::make_shared<batch_run>(worker_, link_, index_, alarm_,
                                      std::move(batch), std::move(on_next),
                                      [this] { release_gate(); });
}

/// The consumer of a full queue may need the gate to make room.
void slot::release_gate() {
  gate_.reset();
  if (!next_gate_)
    return;
  std::exchange(next_, nullptr)->hand_back();
  next_gate_.reset();
}

void slot::run_next() {
  auto batch = std::exchange(next_, nullptr);
  gate_ = std::exchange(next_gate_, nullptr);
  if (gate_)
    gate_->await_isolation([this] { return worker_.stopping.load(); });
  set_current(batch);
  batch->run();
  gate_.reset();
  set_current(nullptr);
}

void slot::run() {
  try {
    // After a stop, running a leased batch hands it back.
    while (next_ || !worker_.stopping) {
      if (next_) {
        run_next();
        continue;
      }
      worker_.pacer.enter(index_, slot_pacer::phase::waiting);
      if (worker_.options.before_pop)
        worker_.options.before_pop(static_cast<int>(index_),
                                   worker_.stop.get_token());
      if (worker_.stop.stop_requested())
        break;
      enqueue(pop_batch(worker_, link_, index_));
    }
  } catch (...) {
    next_.reset();
    gate_.reset();
    next_gate_.reset();
    set_current(nullptr);
    worker_.fail(std::current_exception());
  }
  worker_.pacer.enter(index_, slot_pacer::phase::waiting);
}

} // namespace queen::sdk
