#include "actors/node/admission/attempt_stamper.hpp"

namespace queen::actors {

namespace {

template <class Command, class Visitor>
void for_each_stamp(Command& command, Visitor visit) {
  if (auto* transaction = std::get_if<domain::transaction>(&command)) {
    if (!transaction->key_id.nil())
      visit(transaction->attempt);
  } else if (auto* pop = std::get_if<domain::pop>(&command)) {
    if (!pop->name.nil())
      visit(pop->attempt);
  } else if (auto* steps = std::get_if<domain::commit_steps>(&command)) {
    for (auto& step : steps->steps)
      if (!step.body.key_id.nil())
        visit(step.body.attempt);
    if (steps->next && !steps->next->name.nil())
      visit(steps->next->attempt);
  }
}

} // namespace

void attempt_stamper::tick() {
  local_freezes_.tick(env_.broker_us());
  if (const auto ahead_us = status_.clock_ahead.load(); ahead_us != 0)
    freezes_.tick(env_.broker_us() + ahead_us);
}

void attempt_stamper::stamp(domain::command& command,
                            domain::attempt_stamp attempt, int64_t age_us,
                            int64_t silence_us) const {
  if (!env_.manual()) {
    const auto local_us = env_.broker_us();
    const auto held_us =
      local_us - local_freezes_.held_since(local_us, age_us, silence_us);
    attempt.held_since =
      std::min(attempt.received_at - held_us,
               freezes_.held_since(attempt.received_at, age_us, silence_us));
  }
  for_each_stamp(command, [&](auto& part) { part = attempt; });
}

domain::attempt_stamp stamp_of(const domain::command& command) {
  domain::attempt_stamp found;
  for_each_stamp(command, [&](const auto& part) { found = part; });
  return found;
}

bool is_final(const domain::command& command, const domain::reply& reply) {
  return !std::holds_alternative<error>(reply) && stamp_of(command).number != 0;
}

} // namespace queen::actors
