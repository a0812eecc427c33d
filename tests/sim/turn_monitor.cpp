#include "tests/sim/turn_monitor.hpp"

#include "actors/replication/applier/applier_actor.hpp"
#include "tests/sim/checkers/history.hpp"

#include <ctime>

namespace queen::sim {

namespace {

// A turn of an actor, and each row that it touches, take so long.
constexpr int64_t turn_us = 5;
// Turns are too short to stop for each.
constexpr int64_t busy_least_us = 100;
// No turn does more: others wait for it, and heartbeats are among them.
constexpr uint64_t turn_rows_max = 8000;
// Each range that was erased slows reads down until it is compacted away, so
// that a few rows go one by one. Outcomes are many where it matters.
constexpr size_t range_rows_min = 32;
constexpr char outcomes_table = 'r', appends_table = 'a';

int64_t processor_ns() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return now.tv_sec * 1'000'000'000 + now.tv_nsec;
}

/// Null unless that is the actor's next message.
template <class Message>
const Message* next_message(caf::resumable& actor) {
  auto* next = static_cast<caf::scheduled_actor&>(actor).mailbox().peek();
  return next && next->content().match_elements<Message>()
           ? &next->content().get_as<Message>(0)
           : nullptr;
}

} // namespace

// Entries are copied from the applier's mailbox, because a node that is alone
// sends them nowhere.
void turn_monitor::note_committed(caf::resumable& applier) {
  const auto* batch = next_message<actors::committed>(applier);
  if (!batch)
    return;
  for (auto& entry : batch->entries)
    if (!entry.barrier)
      unwritten_[&applier].push_back({entry.index, entry.entry, entry.bytes});
}

// The store that an applier writes tells which group it belongs to.
void turn_monitor::report_committed(uint32_t group, uint64_t applied) {
  const auto applier = std::exchange(turn_, {}); // listeners are not part of it
  for (auto& records = unwritten_[applier.actor];
       !records.empty() && records.front().index <= applied;
       records.pop_front())
    around_.committed(id_, group, records.front());
  turn_ = applier;
}

void turn_monitor::run(caf::resumable& actor, run_queue& queue) {
  const auto kind = kind_of(actor);
  if (kind == actor_kind::applier)
    note_committed(actor);
  if (kind == actor_kind::tenant_group)
    if (const auto* claims = next_message<actors::route_claim>(actor);
        claims && !claims_.add(*claims))
      around_.object(id_, "a pop keeps claiming instead of committing");
  auto begun = measures_ ? processor_ns() : 0;
  turn_ = {&actor, kind};
  queue.run(actor);
  const auto rows_touched = std::exchange(turn_, {}).rows_touched;
  if (measures_)
    cpu_ns_ += processor_ns() - begun;
  auto now = around_.now_us();
  // Who reads for one client is as long as that client wants.
  if (rows_touched > turn_rows_max && now > booted_at_ + second &&
      kind != actor_kind::query)
    around_.object(id_, std::string{"one turn of "} + name_of(kind) +
                          " touched " + std::to_string(rows_touched) + " rows");
  busy_us_ += turn_us + row_us_ * static_cast<int64_t>(rows_touched);
  if (busy_us_ >= busy_least_us)
    busy_until_ = now + std::exchange(busy_us_, 0);
}

void turn_monitor::on_erased_range(std::string_view begin, size_t rows) {
  bool perhaps_large = begin.front() == appends_table && rows >= 4;
  if (rows < range_rows_min && begin.front() != outcomes_table &&
      !perhaps_large)
    around_.object(id_, "a range of " + std::to_string(rows) +
                          " rows was erased as one, in table " + begin.front());
}

} // namespace queen::sim
