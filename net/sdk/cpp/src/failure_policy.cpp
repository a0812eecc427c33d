#include "net/sdk/cpp/src/failure_policy.hpp"

#include "net/sdk/cpp/src/error_text.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>

namespace queen::sdk {

namespace {

double number_or(json_view value, double absent) {
  auto text = value.text();
  std::from_chars(text.data(), text.data() + text.size(), absent);
  return absent;
}

/// A delay that grows with each failure.
struct delay_curve {
  milliseconds first, ceiling;
  double factor = 2;
  double jitter = 0.2;

  milliseconds after(int64_t earlier_failures, double random) const {
    if (first.count() == 0)
      return first;
    const auto grown = static_cast<double>(first.count()) *
                       std::pow(factor, static_cast<double>(earlier_failures));
    const auto length = std::min(grown, static_cast<double>(ceiling.count()));
    return milliseconds{std::llround(length * (1 - (jitter * random)))};
  }
};

delay_curve worker_delays(const worker_options& options) {
  return {options.backoff, options.backoff_max};
}

delay_curve queue_delays(const queue_traits& traits) {
  return {traits.retry_delay, traits.retry_delay_max, traits.retry_backoff,
          traits.retry_jitter};
}

int64_t spent_retries(const message& input) {
  return input.retry_count.value_or(0);
}

} // namespace

queue_traits read_queue_traits(json_view options) {
  queue_traits traits;
  traits.is_unordered = options["unordered"].is_true();
  traits.retry_limit =
    options["retryLimit"].integer().value_or(traits.retry_limit);
  traits.delivery_limit = options["deliveryLimit"].integer().value_or(0);
  traits.retry_delay =
    milliseconds{options["retryDelay"].integer().value_or(0)};
  traits.retry_backoff = number_or(options["retryBackoff"], 1);
  traits.retry_delay_max =
    milliseconds{options["retryDelayMax"].integer().value_or(
      traits.retry_delay_max.count())};
  traits.retry_jitter = number_or(options["retryJitter"], 0);
  return traits;
}

bool failure_policy::leaves_delay_to_queue() const {
  return options.backoff.count() == 0;
}

ack_options failure_policy::thrown(const message& input,
                                   const std::exception_ptr& cause) const {
  try {
    std::rethrow_exception(cause);
  } catch (const non_retryable&) {
    return {ack_status::dlq, describe_exception()};
  } catch (const retry_after& request) {
    return {ack_status::retry, describe_exception(), request.delay};
  } catch (const error& rejection) {
    return rejected(input, rejection.code(), describe_exception());
  } catch (...) {
    return failed(input, describe_exception());
  }
}

ack_options failure_policy::rejected(const message& input,
                                     std::string_view code,
                                     std::string reason) const {
  // Retries would outlast the dedup window, and then store the duplicate.
  if (code == "duplicate")
    return {ack_status::dlq, std::move(reason)};
  return failed(input, std::move(reason));
}

ack_options failure_policy::failed(const message& input,
                                   std::string reason) const {
  if (options.retry == retry_policy::forever)
    return held(input, std::move(reason));
  ack_options ack{ack_status::failed, std::move(reason)};
  if (!leaves_delay_to_queue())
    ack.delay = worker_delays(options).after(spent_retries(input), random);
  return ack;
}

ack_options failure_policy::unprocessable(const message& input,
                                          std::string reason) const {
  if (options.retry == retry_policy::forever)
    return held(input, std::move(reason));
  return {ack_status::dlq, std::move(reason)};
}

ack_options failure_policy::held(const message& input,
                                 std::string reason) const {
  // The broker counts no `retry` acks, so deliveries stand in for failures.
  auto earlier_failures =
    std::max<int64_t>(input.delivery_attempt - first_failed_attempt, 0);
  const auto delays =
    leaves_delay_to_queue() ? queue_delays(traits) : worker_delays(options);
  return {ack_status::retry, std::move(reason),
          delays.after(earlier_failures, random)};
}

bool failure_policy::dead_letters(const message& input,
                                  const ack_options& ack) const {
  return ack.status == ack_status::dlq ||
         (ack.status == ack_status::failed &&
          spent_retries(input) >= traits.retry_limit);
}

reaction reaction_to(std::string_view reason, bool is_conflict) {
  if (reason == "rejected_ack")
    return reaction::drop_lease;
  if (reason == "queue_full" || reason == "storage_full")
    return reaction::wait_for_space;
  if (reason == "kv_precondition")
    return is_conflict ? reaction::rerun : reaction::fail;
  if (reason == "internal" || reason == "duplicate")
    return reaction::fail;
  return reaction::unprocessable;
}

} // namespace queen::sdk
