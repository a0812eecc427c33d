#include "net/sdk/cpp/src/delayed_push.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::sdk {

transaction& transaction::add(std::vector<std::string>& list,
                              std::string operation) {
  size_bytes_ += operation.size();
  list.push_back(std::move(operation));
  return *this;
}

transaction& transaction::ack(const message& input,
                              const ack_options& options) {
  return add(acks_, ack_fields(input, options).text("type", "ack").finish());
}

transaction& transaction::push(const queue& target, const new_message& output) {
  if (output.delay)
    return ensure(target, delayed_timer(output));
  return add(pushes_, push_item(target, output)).define(target);
}

transaction& transaction::put(const std::string& ns, const std::string& key,
                              const std::string& value, expiry lifetime,
                              std::optional<int64_t> expect) {
  return add(kv_, kv_operation("put", ns, key)
                    .json("value", checked_json(value))
                    .lifetime(lifetime)
                    .number("expect", expect)
                    .finish());
}

transaction& transaction::remove(const std::string& ns, const std::string& key,
                                 std::optional<int64_t> expect) {
  // A required delete of an absent key would count as lost.
  if (expect == 0)
    return check(ns, key, 0);
  return add(kv_,
             kv_operation("delete", ns, key).number("expect", expect).finish());
}

transaction& transaction::incr(const std::string& ns, const std::string& key,
                               int64_t delta, expiry lifetime,
                               incr_bounds bounds) {
  return add(kv_, kv_operation("incr", ns, key)
                    .number("delta", delta)
                    .number("min", bounds.min)
                    .number("max", bounds.max)
                    .lifetime(lifetime)
                    .finish());
}

transaction& transaction::check(const std::string& ns, const std::string& key,
                                int64_t expect) {
  return add(kv_,
             kv_operation("check", ns, key).number("expect", expect).finish());
}

transaction& transaction::once(const std::string& ns, const std::string& key,
                               expiry lifetime) {
  put(ns, key, "true", lifetime, 0);
  once_positions_.push_back(kv_.size() - 1);
  return *this;
}

bool transaction::is_once(int64_t failed_index) const {
  return std::ranges::contains(once_positions_,
                               static_cast<size_t>(failed_index) -
                                 acks_.size() - pushes_.size());
}

transaction& transaction::guard(const permit& lock) {
  return check("queen-locks", fmt::format("{}#{}", lock.name, lock.slot),
               lock.token);
}

transaction& transaction::schedule(const queue& target, const timer& entry) {
  return add(timers_, timer_operation("schedule", target, entry))
    .define(target);
}

transaction& transaction::ensure(const queue& target, const timer& entry) {
  return add(timers_, timer_operation("ensure", target, entry)).define(target);
}

transaction& transaction::cancel(const queue& target, const std::string& key) {
  return add(timers_, object_builder{}
                        .text("op", "cancel")
                        .text("queue", target.name)
                        .text("timerKey", key)
                        .finish());
}

transaction& transaction::strict() {
  is_strict_ = true;
  return *this;
}

transaction& transaction::define(const queue& target) {
  if (auto options = options_json(target.options); options != "{}")
    definitions_.emplace(target.name, std::move(options));
  return *this;
}

transaction& transaction::push_json(std::string_view item) {
  return add(pushes_, std::string{checked_json(item)});
}

transaction& transaction::kv_json(std::string_view operation) {
  return add(kv_, std::string{checked_json(operation)});
}

transaction& transaction::timer_json(std::string_view operation) {
  return add(timers_, std::string{checked_json(operation)});
}

transaction& transaction::append(const transaction& other) {
  // A copy, because `other` may be this transaction.
  for (const auto position : auto{other.once_positions_})
    once_positions_.push_back(kv_.size() + position);
  for (auto list : {&transaction::acks_, &transaction::pushes_,
                    &transaction::kv_, &transaction::timers_})
    for (size_t i = 0, count = (other.*list).size(); i < count; ++i)
      add(this->*list, (other.*list)[i]);
  definitions_.insert(other.definitions_.begin(), other.definitions_.end());
  is_strict_ = is_strict_ || other.is_strict_;
  return *this;
}

std::string transaction::body() const {
  auto operations = fmt::format("{}", fmt::join(acks_, ","));
  if (!pushes_.empty())
    operations +=
      fmt::format(R"({}{{"type":"push","items":[{}]}})",
                  acks_.empty() ? "" : ",", fmt::join(pushes_, ","));
  return fmt::format(R"({{"operations":[{}],"kv":[{}],"timers":[{}]{}}})",
                     operations, fmt::join(kv_, ","), fmt::join(timers_, ","),
                     is_strict_ ? R"(,"strict":true)" : "");
}

} // namespace queen::sdk
