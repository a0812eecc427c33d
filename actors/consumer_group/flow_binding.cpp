#include "actors/consumer_group/flow_binding.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

void flow_binding::set_queue(domain::queue_id queue) {
  queue_ = queue;
  loaded_ = false;
  unstored_names_.clear();
}

void flow_binding::on_planned(const planned_append& append) {
  if (!append.unstored_name.empty() && name_of(append.partition).empty())
    unstored_names_[append.partition] = append.unstored_name;
}

// A partition that was removed has no name, and its claim is declined.
std::string flow_binding::name_of(domain::partition_id partition) const {
  if (const auto known = unstored_names_.find(partition);
      known != unstored_names_.end())
    return known->second;
  auto row = domain::read_row<domain::partition_row>(
    *context_.store, domain::key::partition(queue_, partition));
  return row ? std::move(row->name) : std::string{};
}

std::optional<domain::flow_policy> flow_binding::stored_policy() const {
  return domain::read_row<domain::flow_policy>(
    *context_.store, domain::key::flow(queue_, names_.group));
}

void flow_binding::load() {
  if (queue_ == 0 || std::exchange(loaded_, true))
    return;
  if (auto policy = stored_policy())
    start(*policy, context_.leading_since, {});
}

void flow_binding::load(const std::optional<domain::flow_policy>& current) {
  if (queue_ == 0 || std::exchange(loaded_, true))
    return;
  if (current)
    start(*current, context_.leading_since, {});
  // The change may have applied before this consumer group was listening.
  on_changed(stored_policy(), {});
}

void flow_binding::on_changed(const std::optional<domain::flow_policy>& policy,
                              std::set<ticket_id> busy) {
  if (!loaded_)
    return; // `load` finds it in the store
  if (!policy)
    state_.startup().end();
  else if (state_.flow())
    state_.startup().change(*policy, context_.now());
  else
    start(*policy, std::nullopt, std::move(busy));
}

void flow_binding::start(const domain::flow_policy& policy,
                         std::optional<domain::time_us> empty_at,
                         std::set<ticket_id> busy) {
  next_lease_.clear();
  state_.startup().start(
    std::make_unique<flow_control>(
      policy, empty_at, [this](auto partition) { return name_of(partition); },
      context_.limits.candidates_max),
    std::move(busy));
}

void flow_binding::scan_slice(
  const std::function<void(const partition_progress&)>& add) {
  auto* flow = state_.flow();
  if (state_.startup().counts_leases()) {
    auto next = stored_.scan_leases(
      queue_, next_lease_, candidate_scan::slice_rows,
      [flow](auto partition, auto& row) { flow->on_cursor(partition, row); });
    next_lease_ = next.value_or("");
    if (!next)
      state_.startup().leases_counted();
  } else if (auto scan = flow ? flow->next_key_scan() : std::nullopt) {
    const auto known = state_.partitions().ready().size();
    auto next =
      stored_.scan_key(queue_, scan->key, flow->policy().key_separator,
                       scan->from, scan->rows_max, add);
    flow->key_scanned(scan->key, std::move(next),
                      state_.partitions().ready().size() - known);
  }
  state_.startup().end_slice();
}

void flow_binding::publish() {
  meter_throttling();
  auto* flow = state_.flow();
  if (reports_.empty() || (flow && !state_.startup().is_settled()))
    return;
  for (auto& report : std::exchange(reports_, {}))
    report.client(flow ? flow->report(report.request)
                       : domain::flow_reply{queue_ != 0});
}

void flow_binding::meter_throttling() {
  using domain::hold_reason;
  constexpr domain::time_us publish_interval_us = 100'000;
  const auto limit = state_.throttled_by();
  if (limit == hold_reason::ready && throttled_by_ == hold_reason::ready)
    return;
  const auto now = context_.now();
  const auto elapsed_us = now - throttled_since_;
  if (limit == throttled_by_ && elapsed_us < publish_interval_us)
    return;
  auto& status = *context_.status;
  if (throttled_by_ != hold_reason::ready && elapsed_us > 0)
    (throttled_by_ == hold_reason::rate_limit ? status.rate_throttled_us
                                              : status.concurrency_throttled_us)
      .add(names_, static_cast<uint64_t>(elapsed_us));
  throttled_by_ = limit;
  throttled_since_ = now;
}

bool flow_binding::can_unload() const {
  auto* flow = state_.flow();
  if (flow)
    flow->advance(context_.now());
  return reports_.empty() &&
         (!flow || flow->is_disposable(context_.leading_since));
}

} // namespace queen::actors
