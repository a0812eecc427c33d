// The methods of `step`: each stages something in the call's `effects`.

#include "net/sdk/cpp/src/delayed_push.hpp"
#include "net/sdk/cpp/src/step_context.hpp"

#include <fmt/format.h>

namespace queen::sdk {

namespace {

const state_options& state_options_of(const step_context& context) {
  if (!context.worker.options.state)
    throw std::logic_error("the worker has no state option");
  return *context.worker.options.state;
}

/// The broker appends the due time to the id of each run of a recurring timer.
bool is_recurrence(std::string_view id) {
  constexpr std::string_view shape = "@0000-00-00T00:00:00.000000Z";
  return id.size() >= shape.size() &&
         std::equal(shape.rbegin(), shape.rend(), id.rbegin(),
                    [](char expected, char found) {
                      return expected == '0' ? found >= '0' && found <= '9'
                                             : found == expected;
                    });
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
  if (name.find('/') == name.npos ||
      !context.worker.source_traits().is_unordered)
    return name;
  // A replayed dead letter has a new id, but may be in its first partition.
  for (auto id : {&input.transaction_id, &input.original_transaction_id})
    if (name.ends_with("/" + *id))
      return name.substr(0, name.size() - id->size() - 1);
  return name.substr(0, name.rfind('/'));
}

std::string next_output_id(step_context& context, const queue& target,
                           const std::string& partition) {
  auto key = stable_key(context.worker.options.group, context.input);
  if (context.is_dead_letter_hook)
    key += ":dead-letter";
  return context.ids.next(key, target.name, partition);
}

void address_output(step_context& context, const queue& target,
                    new_message& output) {
  if (!output.transaction_id.empty())
    throw std::invalid_argument(
      "a step's push takes no transaction id, because a duplicate would roll "
      "back the whole step");
  if (output.partition.empty())
    output.partition = output_partition(context);
  output.transaction_id = next_output_id(context, target, output.partition);
}

} // namespace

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
  address_output(context_, target, output);
  if (output.trace_id.empty())
    output.trace_id = context_.input.trace_id;
  propagate_trace(context_.input, output.headers);
  context_.staged.verbatim.push(target, output);
}

std::string step::push(const queue& target, new_message output,
                       milliseconds delay) {
  address_output(context_, target, output);
  output.delay = delay;
  auto entry = delayed_timer(std::move(output));
  auto name = entry.key;
  schedule(target, std::move(entry));
  return name;
}

void step::schedule(const queue& target, timer entry) {
  checked_json(entry.data);
  if (target.schema)
    target.schema(entry.data);
  if (entry.partition.empty())
    entry.partition = output_partition(context_);
  if (entry.transaction_id.empty() && !entry.every && entry.cron.empty())
    entry.transaction_id = next_output_id(context_, target, entry.partition);
  propagate_trace(context_.input, entry.headers);
  context_.staged.verbatim.define(target);
  timer_id id{target.name, entry.key};
  context_.staged.write_timer(id, {std::move(entry)});
}

void step::cancel(const queue& target, const std::string& key) {
  context_.staged.write_timer({target.name, key}, {std::nullopt});
}

std::optional<std::string> step::get(const std::string& ns,
                                     const std::string& key) {
  auto& staged = context_.staged;
  row_id row{ns, key};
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
  context_.staged.write({ns, key}, put_row{value, lifetime});
}

void step::remove(const std::string& ns, const std::string& key) {
  context_.staged.write({ns, key}, delete_row{});
}

void step::incr(const std::string& ns, const std::string& key, int64_t delta,
                expiry lifetime, incr_bounds bounds) {
  context_.staged.write({ns, key}, incr_row{delta, lifetime, bounds});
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
  context_.staged
    .guards[{"queen-locks", fmt::format("{}#{}", lock.name, lock.slot)}] =
    lock.token;
}

void step::include(const transaction& operations) {
  if (operations.ack_count() > 0)
    throw std::invalid_argument("a step cannot include an ack");
  context_.staged.verbatim.append(operations);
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
