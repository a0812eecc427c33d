// The methods of `step`: each stages something in the call's `effects`.

#include "net/sdk/cpp/src/delayed_push.hpp"
#include "net/sdk/cpp/src/step_context.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/format.h>

namespace queen::sdk {

namespace {

const state_options& state_options_of(const step_context& context) {
  if (!context.worker.options.state)
    throw std::logic_error("the worker has no state option");
  return *context.worker.options.state;
}

/// Names are encoded only at the commit, where an error would stop the worker
/// instead of failing the handler.
std::pair<std::string, std::string> checked_id(std::string_view scope,
                                               std::string_view key) {
  return {std::string{checked_text(scope)}, std::string{checked_text(key)}};
}

void check_timer_texts(const timer& entry) {
  for (const auto* text :
       {&entry.partition, &entry.transaction_id, &entry.cron, &entry.time_zone})
    checked_text(*text);
  for (const auto& [name, value] : entry.headers) {
    checked_text(name);
    checked_text(value);
  }
}

/// Outputs continue the input's W3C trace, unless they start their own. Headers
/// that would exceed the broker's default limits are left out.
void propagate_trace(const message& input, header_map& headers) {
  constexpr size_t headers_max = 64;
  constexpr size_t bytes_max = 8192;
  if (headers.contains("traceparent"))
    return;
  size_t bytes = 0;
  for (auto& [name, value] : headers)
    bytes += name.size() + value.size();
  for (auto name : {"traceparent", "tracestate", "baggage"}) {
    // All runs of a schedule would otherwise form one endless trace.
    if (std::string_view{name} != "baggage" &&
        is_recurrence(input.original_transaction_id))
      continue;
    auto header = input.headers.find(name);
    if (header == input.headers.end() || headers.contains(name))
      continue;
    bytes += header->first.size() + header->second.size();
    if (bytes > bytes_max || headers.size() >= headers_max)
      return;
    headers.insert(*header);
  }
}

/// The default partition of a step's outputs. It omits the suffix that an
/// unordered queue adds, which would grow along a chain of jobs.
std::string output_partition(const step_context& context) {
  auto& input = context.input;
  auto& name = input.partition;
  if (!name.contains('/') || !context.worker.source_traits().is_unordered)
    return name;
  // A replayed dead letter has a new id, but may be in its first partition.
  for (auto id : {&input.transaction_id, &input.original_transaction_id})
    if (name.ends_with("/" + *id))
      return name.substr(0, name.size() - id->size() - 1);
  // Only a replay hides a job's id; the queue may be ordered by now.
  const auto slash = name.rfind('/');
  const bool hides_id = name.compare(slash, 5, "/dlq:") == 0 ||
                        (input.transaction_id.starts_with("dlq:") &&
                         input.original_transaction_id == input.transaction_id);
  return hides_id ? name.substr(0, slash) : name;
}

output_ids& output_ids_of(step_context& context) {
  return context.ids
           ? *context.ids
           : context.ids.emplace(context.worker.options.group, context.input,
                                 context.is_dead_letter_hook);
}

/// Returns the timer's key. That of a job is its name, which contains its id.
std::string stage_timer(step_context& context, const queue& target, timer entry,
                        bool is_job) {
  checked_json(entry.data);
  check_timer_texts(entry);
  if (target.schema)
    target.schema(entry.data);
  if (entry.partition.empty())
    entry.partition = output_partition(context);
  propagate_trace(context.input, entry.headers);
  // The step may have replaced or cancelled the timer by then.
  auto set_lineage = [&context, is_job, queue_name = target.name,
                      key = entry.key, partition = entry.partition](
                       const std::string& id, const std::string& value) {
    auto& staged = context.staged.timers
                     .at({queue_name, is_job ? job_name(partition, id) : key})
                     .entry;
    if (staged && staged->transaction_id == id)
      staged->headers[std::string{lineage_header}] = value;
  };
  if (!entry.every && entry.cron.empty())
    entry.transaction_id = output_ids_of(context).add(
      {target.name, entry.partition, entry.data, entry.headers, true,
       is_job ? "" : entry.transaction_id, std::move(set_lineage)});
  if (is_job)
    entry.key = job_name(entry.partition, entry.transaction_id);
  context.staged.verbatim.define(target);
  const auto id = checked_id(target.name, entry.key);
  context.staged.write_timer(id, {std::move(entry)});
  return id.second;
}

void address_output(const step_context& context, new_message& output) {
  if (!output.transaction_id.empty())
    throw std::invalid_argument(
      "a step's push takes no transaction id, because a duplicate would roll "
      "back the whole step");
  if (output.partition.empty())
    output.partition = output_partition(context);
}

} // namespace

void step_context::seal_outputs() {
  if (ids)
    ids->finish();
  for (const auto& part : unsealed) {
    if (const auto* item = std::get_if<std::string>(&part))
      staged.verbatim.push_json(*item);
    else
      staged.verbatim.append(std::get<transaction>(part));
  }
}

std::optional<std::string> step::state() {
  auto& state = state_options_of(context_);
  auto stored = get(state.ns, context_.input.partition);
  if (stored && state.migrate)
    return state.migrate(*stored);
  return stored ? stored : state.initial;
}

void step::set_state(const std::optional<std::string>& value) {
  auto& state = state_options_of(context_);
  if (value)
    put(state.ns, context_.input.partition, *value, state.lifetime);
  else
    remove(state.ns, context_.input.partition);
}

void step::push(const queue& target, new_message output) {
  if (auto delay = output.delay) {
    push(target, std::move(output), *delay);
    return;
  }
  address_output(context_, output);
  if (output.trace_id.empty())
    output.trace_id = context_.input.trace_id;
  propagate_trace(context_.input, output.headers);
  auto item = push_item(target, output);
  auto set_lineage = [&parts = context_.unsealed,
                      index = context_.unsealed.size()](
                       const std::string&, const std::string& value) {
    parts[index] = with_lineage(std::get<std::string>(parts[index]), value);
  };
  const auto id = output_ids_of(context_).add(
    {target.name, std::move(output.partition), std::move(output.data),
     std::move(output.headers), false, "", set_lineage});
  item.insert(1, fmt::format(R"("transactionId":"{}",)", id));
  context_.unsealed.emplace_back(std::move(item));
  context_.staged.verbatim.define(target);
}

std::string step::push(const queue& target, new_message output,
                       milliseconds delay) {
  address_output(context_, output);
  output.delay = delay;
  return stage_timer(context_, target, delayed_timer(std::move(output)), true);
}

void step::schedule(const queue& target, timer entry) {
  stage_timer(context_, target, std::move(entry), false);
}

void step::cancel(const queue& target, const std::string& key) {
  context_.staged.write_timer(checked_id(target.name, key), {std::nullopt});
}

std::optional<std::string> step::get(const std::string& ns,
                                     const std::string& key) {
  auto& staged = context_.staged;
  const auto row = checked_id(ns, key);
  auto write = staged.writes.find(row);
  bool is_written = write != staged.writes.end();
  if (is_written && !std::holds_alternative<incr_row>(write->second))
    return value_after({}, write->second);
  if (!staged.reads.contains(row))
    staged.reads.emplace(row, context_.read(row));
  auto& seen = staged.reads.at(row);
  return is_written ? value_after(seen, write->second) : seen;
}

void step::put(const std::string& ns, const std::string& key,
               const std::string& value, expiry lifetime) {
  checked_json(value);
  context_.staged.write(checked_id(ns, key), put_row{value, lifetime});
}

void step::remove(const std::string& ns, const std::string& key) {
  context_.staged.write(checked_id(ns, key), delete_row{});
}

void step::incr(const std::string& ns, const std::string& key, int64_t delta,
                expiry lifetime, incr_bounds bounds) {
  context_.staged.write(checked_id(ns, key), incr_row{delta, lifetime, bounds});
}

bool step::once(const std::string& key, expiry lifetime) {
  auto marker = once_marker(context_.worker.options.group, key);
  if (context_.staged.writes.contains(marker))
    return true; // this step has marked it
  if (get(marker.first, marker.second)) {
    context_.is_repeat = true;
    return false;
  }
  put(marker.first, marker.second, "true", lifetime);
  return true;
}

void step::guard(const permit& lock) {
  context_.staged.guards[checked_id(
    "queen-locks", fmt::format("{}#{}", lock.name, lock.slot))] = lock.token;
}

void step::include(const transaction& operations) {
  if (operations.ack_count() > 0)
    throw std::invalid_argument("a step cannot include an ack");
  context_.unsealed.emplace_back(operations);
  context_.staged.commits_alone = true;
}

std::string step::key() const {
  return context_.worker.options.group + ":" + context_.input.original_id;
}

std::stop_token step::stop_token() const {
  return context_.cancel.token();
}

abort_reason step::why_aborted() const {
  return context_.cancel.reason();
}

void step::outside(const std::function<void()>& action) {
  handler_scope scope{false};
  action();
}

} // namespace queen::sdk
