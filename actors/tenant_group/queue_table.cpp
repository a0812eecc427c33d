#include "actors/tenant_group/queue_table.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/tenant_group/option_fields.hpp"

#include <algorithm>
#include <utility>

namespace queen::actors {

namespace {

// The lease time of a queue that configure created.
constexpr uint32_t configured_lease_time = 300;
// With the default backoff, these 20 attempts take about an hour.
constexpr uint32_t job_retry_limit = 19;

domain::queue_options with_job_defaults(domain::queue_options options) {
  options.retry_limit = std::min(options.retry_limit, job_retry_limit);
  options.idle_partition_seconds = 60;
  options.retention_enabled = true;
  options.completed_retention_seconds = 3600;
  options.retry_delay = 1000;
  options.retry_backoff = 2;
  options.retry_jitter = 0.2;
  options.delivery_limit = 5;
  return options;
}

const domain::option_change* find_change(const domain::configure_queue& command,
                                         std::string_view name) {
  const auto found =
    std::find_if(command.options.begin(), command.options.end(),
                 [name](auto& change) { return change.name == name; });
  return found == command.options.end() ? nullptr : &*found;
}

/// Adjusts the options that the command omits or resets to `retryDelay`, so
/// that they neither cap that delay nor contradict it.
void fit_to_retry_delay(const domain::configure_queue& command,
                        const domain::queue_options& before,
                        const domain::queue_options& defaults,
                        domain::queue_options& options) {
  const auto states = [&](std::string_view name) {
    const auto* change = find_change(command, name);
    return change && !change->reset;
  };
  if (!states("retryBackoff")) {
    if (options.retry_delay == 0)
      options.retry_backoff = 1;
    else if (before.retry_delay == 0)
      options.retry_backoff = defaults.retry_backoff;
  }
  if (!states("retryDelayMax") && (find_change(command, "retryDelay") ||
                                   find_change(command, "retryDelayMax")))
    options.retry_delay_max =
      std::max(options.retry_delay_max, options.retry_delay);
}

} // namespace

bool set_option(domain::queue_options& o, const domain::option_change& c,
                const domain::queue_options& d) {
  for (auto& field : option_fields)
    if (field.name == c.name) {
      if (c.reset)
        field.copy(o, d);
      else
        field.set(o, c);
      return true;
    }
  return false;
}

void queue_table::count_labels(const domain::queue_record& of, bool there) {
  for (auto& asked : selectors_matching(labels_of(of))) {
    auto i = labelled_.try_emplace({of.tenant, std::move(asked)}).first;
    i->second += there ? 1 : -1;
    if (i->second == 0)
      labelled_.erase(i);
  }
}

domain::queue_options queue_table::default_options() const {
  domain::queue_options options;
  if (level_ >= feature::patient_retries) {
    options.retry_limit = domain::no_retry_limit;
    adopt_default_backoff(options);
  } else {
    options.retry_delay = retry_delay_ms_;
  }
  return options;
}

std::vector<const domain::queue_record*>
queue_table::raise_level(format_level level) {
  const auto before = std::exchange(level_, std::max(level_, level));
  std::vector<const domain::queue_record*> changed;
  if (before < applies_from::default_backoff &&
      level >= applies_from::default_backoff)
    for (auto& [tenant, queues] : queues_)
      for (auto& [name, queue] : queues)
        if (adopt_default_backoff(queue.record.options))
          changed.push_back(&queue.record);
  return changed;
}

void queue_table::load(domain::queue_record record) {
  count_labels(record, true);
  ids_[record.id] = {record.tenant, record.name};
  next_queue_ = std::max(next_queue_, record.id + 1);
  auto& tenant = queues_[record.tenant];
  auto name = record.name;
  tenant[name] = {std::move(record), true};
}

void queue_table::set_next_ids(domain::queue_id queue,
                               domain::partition_id partition) {
  next_queue_ = std::max(next_queue_, queue);
  next_partition_ = std::max(next_partition_, partition);
}

queue_table::entry* queue_table::find(const domain::uuid& tenant,
                                      std::string_view name) {
  auto t = queues_.find(tenant);
  if (t == queues_.end())
    return nullptr;
  auto i = t->second.find(name);
  return i == t->second.end() ? nullptr : &i->second;
}

result<void> queue_table::require(const domain::uuid& tenant,
                                  const std::string& name) {
  if (const auto* queue = find(tenant, name);
      queue && (queue->stored || queue->configured))
    return {};
  return error{errc::queue_missing,
               "queue '" + name +
                 "' does not exist; create it and send the request again"};
}

queue_table::entry* queue_table::from(const domain::uuid& tenant,
                                      const std::string& name) {
  auto t = queues_.find(tenant);
  if (t == queues_.end())
    return nullptr;
  auto i = t->second.lower_bound(name);
  return i == t->second.end() ? nullptr : &i->second;
}

queue_table::entry* queue_table::by_id(domain::queue_id id) {
  auto i = ids_.find(id);
  if (i == ids_.end())
    return nullptr;
  return find(i->second.first, i->second.second);
}

queue_table::entry& queue_table::ensure(const domain::uuid& tenant,
                                        const std::string& name,
                                        domain::time_us now) {
  if (auto there = find(tenant, name))
    return *there;
  entry e;
  auto reserved = reserved_ids_.extract({tenant, name});
  e.record.id = reserved ? reserved.mapped() : next_queue_++;
  e.record.tenant = tenant;
  e.record.name = name;
  e.record.created_at = now;
  e.record.options = default_options();
  domain::label_from_name(e.record);
  ids_[e.record.id] = {tenant, name};
  count_labels(e.record, true);
  return queues_[tenant][name] = std::move(e);
}

domain::queue_options
queue_table::options_after(const domain::configure_queue& command) {
  const auto* current =
    command.replace ? nullptr : find(command.tenant, command.queue);
  const bool was_unordered = current && current->record.options.unordered;
  const auto* order = find_change(command, "unordered");
  const bool unordered = order ? order->number != 0 : was_unordered;
  auto defaults = default_options();
  defaults.lease_time = configured_lease_time;
  if (unordered)
    defaults = with_job_defaults(defaults);
  auto options = current ? current->record.options : defaults;
  if (unordered && !was_unordered && options.idle_partition_seconds == 0)
    options.idle_partition_seconds = defaults.idle_partition_seconds;
  if (unordered && !was_unordered &&
      options.retry_limit == domain::no_retry_limit)
    options.retry_limit = defaults.retry_limit;
  const auto before = options;
  for (auto& change : command.options)
    set_option(options, change, defaults);
  options.unordered = unordered;
  if (level_ >= feature::patient_retries)
    fit_to_retry_delay(command, before, defaults, options);
  // The caller has not asked for a backoff, so it must not cause an error.
  if (!current && options.retry_delay == 0 &&
      !find_change(command, "retryBackoff"))
    options.retry_backoff = 1;
  return options;
}

queue_table::entry& queue_table::configure(const domain::configure_queue& c,
                                           domain::time_us now) {
  bool fresh = find(c.tenant, c.queue) == nullptr;
  auto options = options_after(c);
  auto& e = ensure(c.tenant, c.queue, now);
  e.configured = true;
  count_labels(e.record, false);
  e.record.options = std::move(options);
  if (fresh && (c.name_space || c.task))
    e.record.name_space = e.record.task = "";
  if (c.replace && !fresh) {
    e.record.name_space = e.record.task = "";
    domain::label_from_name(e.record);
  }
  if (c.name_space)
    e.record.name_space = *c.name_space;
  if (c.task)
    e.record.task = *c.task;
  count_labels(e.record, true);
  return e;
}

void queue_table::stored(domain::queue_id id) {
  if (auto e = by_id(id))
    e->stored = true;
}

bool queue_table::erase(const domain::uuid& tenant, std::string_view name,
                        bool keeps_groups) {
  auto e = find(tenant, name);
  if (!e)
    return false;
  count_labels(e->record, false);
  if (keeps_groups)
    keeping_groups_.insert(e->record.id);
  erasing_.insert(ids_.extract(e->record.id));
  auto& all = queues_[tenant];
  all.erase(all.find(name));
  if (all.empty())
    queues_.erase(tenant);
  return true;
}

void queue_table::abandon(domain::queue_id id, bool reserve_id) {
  const auto address = ids_.at(id);
  erase(address.first, address.second);
  erased(id);
  if (reserve_id)
    reserved_ids_[address] = id;
}

domain::queue_id queue_table::erasing_id(const domain::uuid& tenant,
                                         std::string_view name) const {
  for (const auto& [id, address] : erasing_)
    if (address.first == tenant && address.second == name)
      return id;
  return 0;
}

labelled_queues queue_table::labelled(const domain::uuid& tenant,
                                      const labels& asked,
                                      const std::optional<std::string>& after,
                                      size_t names_max) const {
  labelled_queues out;
  out.done = true;
  auto t = queues_.find(tenant);
  if (t == queues_.end())
    return out;
  auto& all = t->second;
  auto i = after ? all.upper_bound(*after) : all.begin();
  for (; i != all.end() && names_max > 0; ++i, --names_max) {
    auto& record = i->second.record;
    if (selector_matches(asked, labels_of(record)))
      out.queues.push_back(record.id);
    out.last = i->first;
  }
  out.done = i == all.end();
  return out;
}

} // namespace queen::actors
