// The methods of `step`: each stages something in the call's `effects`.

#include "net/client/sdk/batch_run.hpp"

#include <fmt/format.h>

namespace queen::sdk {

namespace {

const state_options& state_options_of(const step_context& context) {
  if (!context.options.state)
    throw std::logic_error("the worker has no state option");
  return *context.options.state;
}

/// The same row in every SDK. The group is encoded as by JavaScript's
/// encodeURIComponent, so that it holds no slash.
row_id once_marker(std::string_view group, const std::string& key) {
  std::string encoded;
  for (const char& byte : group)
    encoded += std::string_view{"!'()*"}.find(byte) == group.npos
                 ? http::percent_encode({&byte, 1})
                 : std::string(1, byte);
  return {"queen-once", encoded + "/" + key};
}

/// Outputs continue the input's W3C trace, unless they start their own.
void propagate_trace(const message& input, header_map& headers) {
  if (headers.contains("traceparent"))
    return;
  for (auto name : {"traceparent", "tracestate", "baggage"})
    if (auto header = input.headers.find(name); header != input.headers.end())
      headers.insert(*header);
}

} // namespace

std::optional<std::string> step::state() {
  auto& state = state_options_of(context_);
  auto stored = get(state.ns, context_.input.partition);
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
  if (!output.transaction_id.empty())
    throw std::invalid_argument(
      "a step's push takes no transaction id, because a duplicate would roll "
      "back the whole step");
  if (output.partition.empty())
    output.partition = context_.batch.output_partition(context_.input);
  propagate_trace(context_.input, output.headers);
  context_.staged.verbatim.push(target, output);
}

void step::schedule(const queue& target, timer entry) {
  checked_json(entry.data);
  if (target.schema)
    target.schema(entry.data);
  if (entry.partition.empty())
    entry.partition = context_.batch.output_partition(context_.input);
  propagate_trace(context_.input, entry.headers);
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
    staged.reads.emplace(row, context_.batch.read(row, context_.generation));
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
  auto marker = once_marker(context_.options.group, key);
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
  return context_.options.group + ":" + context_.input.original_id;
}

std::stop_token step::stop_token() const {
  return context_.batch.stop_token();
}

abort_reason step::why_aborted() const {
  return context_.batch.why_aborted();
}

void step::outside(const std::function<void()>& action) {
  handler_scope scope{false};
  action();
}

} // namespace queen::sdk
