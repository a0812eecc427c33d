#include "actors/tenant_group/step_results.hpp"

namespace queen::actors {

namespace {

template <class Reply>
domain::or_error<Reply> narrow_reply(domain::reply reply) {
  if (auto failure = std::get_if<error>(&reply))
    return std::move(*failure);
  return std::get<Reply>(std::move(reply));
}

} // namespace

step_results::step_results(size_t steps, bool has_pop, domain::reply_to client)
  : missing_(steps + (has_pop ? 1 : 0)), client_(std::move(client)) {
  collected_.results.resize(steps);
}

void step_results::deliver(uint64_t position, domain::reply reply) {
  {
    const std::lock_guard lock{mutex_};
    const bool is_step = position < collected_.results.size();
    if (auto failure = std::get_if<error>(&reply)) {
      const bool refused = failure->code == errc::attempt_superseded ||
                           failure->code == errc::queue_missing;
      if (failure->code == errc::retry || (refused && !request_error_))
        request_error_ = *failure;
      else if (is_step && failure->code == errc::overloaded)
        failure->code = errc::retry;
    }
    if (is_step)
      collected_.results[position] =
        narrow_reply<domain::transaction_reply>(std::move(reply));
    else
      collected_.next = narrow_reply<domain::pop_reply>(std::move(reply));
    if (--missing_ > 0)
      return;
  }
  if (request_error_)
    client_(std::move(*request_error_));
  else
    client_(std::move(collected_));
}

} // namespace queen::actors
