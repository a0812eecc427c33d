#include "net/sdk/cpp/src/failure_policy.hpp"

#include "net/sdk/cpp/src/channel.hpp"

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

milliseconds grown_delay(milliseconds first, double factor,
                         int64_t earlier_failures, milliseconds ceiling) {
  auto length = static_cast<double>(first.count()) *
                std::pow(factor, static_cast<double>(earlier_failures));
  return length < static_cast<double>(ceiling.count())
           ? milliseconds{static_cast<int64_t>(length)}
           : ceiling;
}

milliseconds worker_delay(const worker_options& options,
                          int64_t earlier_failures) {
  constexpr double jitter = 0.2;
  return with_jitter(
    grown_delay(options.backoff, 2, earlier_failures, options.backoff_max),
    jitter);
}

milliseconds queue_delay(const queue_traits& traits, int64_t earlier_failures) {
  constexpr milliseconds no_ceiling = std::chrono::hours{7 * 24};
  auto ceiling =
    traits.retry_delay_max.count() > 0 ? traits.retry_delay_max : no_ceiling;
  return with_jitter(grown_delay(traits.retry_delay, traits.retry_backoff,
                                 earlier_failures, ceiling),
                     traits.retry_jitter);
}

int64_t spent_retries(const message& input) {
  return input.retry_count.value_or(input.delivery_attempt - 1);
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
    milliseconds{options["retryDelayMax"].integer().value_or(0)};
  traits.retry_jitter = number_or(options["retryJitter"], 0);
  return traits;
}

bool failure_policy::leaves_delay_to_queue() const {
  const worker_options defaults;
  bool has_default_backoff = options.backoff == defaults.backoff &&
                             options.backoff_max == defaults.backoff_max;
  bool queue_backs_off = traits.is_unordered || traits.retry_backoff > 1;
  return options.backoff.count() == 0 ||
         (traits.retry_delay.count() > 0 &&
          (options.prefer_queue_retry_delay ||
           (has_default_backoff && queue_backs_off)));
}

ack_options failure_policy::failed(const message& input,
                                   std::string reason) const {
  if (options.retry == retry_policy::forever)
    return held(input, std::move(reason));
  ack_options ack{ack_status::failed, std::move(reason)};
  if (!leaves_delay_to_queue())
    ack.delay = worker_delay(options, spent_retries(input));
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
  ack_options ack{ack_status::retry, std::move(reason)};
  if (!leaves_delay_to_queue())
    ack.delay = worker_delay(options, earlier_failures);
  else if (traits.retry_delay.count() > 0)
    ack.delay = queue_delay(traits, earlier_failures);
  else // without any delay, the message would be retried in a tight loop
    ack.delay = worker_delay({}, earlier_failures);
  return ack;
}

bool failure_policy::dead_letters(const message& input,
                                  const ack_options& ack) const {
  return ack.status == ack_status::dlq ||
         (ack.status == ack_status::failed &&
          spent_retries(input) >= traits.retry_limit);
}

} // namespace queen::sdk
