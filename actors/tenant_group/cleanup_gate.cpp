#include "actors/tenant_group/cleanup_gate.hpp"

#include "actors/janitor/janitor_state.hpp"
#include "actors/tenant_group/lock_keys.hpp"
#include "actors/tenant_group/partition_removal.hpp"
#include "actors/tenant_group/reply_hooks.hpp"
#include "actors/tenant_group/trim_check.hpp"
#include "config/ensure.hpp"

namespace queen::actors {

// A transaction sees the keys that were alive, and the ids that were in the
// dedup window, when it was sequenced. Their removal therefore follows the
// earlier ones in the log. Later ones need not wait: for them, both have
// expired.
void cleanup_gate::start(propose_cleanup cleanup) {
  ENSURE(!cleanup_.entry);
  cleanup_ = std::move(cleanup);
  const auto& effects = cleanup_.entry->effects;
  const bool removes =
    std::any_of(effects.begin(), effects.end(), [](auto& effect) {
      return std::holds_alternative<domain::end_rows>(effect) ||
             std::holds_alternative<domain::trim_partition>(effect);
    });
  if (removes && !parts_.locks.drain(lock_key::expiry()))
    parts_.locks.wait(lock_key::expiry(), [this] { propose_when_free(); });
  else
    propose_when_free();
}

void cleanup_gate::propose_when_free() {
  if (!parts_.locks.drain(lock_key::cleanup()))
    return parts_.locks.wait(lock_key::cleanup(),
                             [this] { propose_when_free(); });
  parts_.locks.lock(lock_key::cleanup());
  confirm_dead_letters();
  // An error means that the leadership, and this object, have ended.
  auto on_applied =
    on_reply([this, result = confirm_trims()](const domain::reply& reply) {
      if (!std::holds_alternative<error>(reply))
        finish(result);
    });
  if (confirm_removals(*cleanup_.entry, *parts_.context->store,
                       parts_.queues.table(), parts_.registry, parts_.queues))
    parts_.log.append_entry(cleanup_.entry, std::move(on_applied),
                            domain::count_reply{});
  else
    parts_.log.reply_after_barrier(std::move(on_applied),
                                   domain::count_reply{});
}

// The janitor plans again if the retention has changed since it read it.
void cleanup_gate::confirm_dead_letters() {
  std::erase_if(cleanup_.entry->effects, [this](const auto& effect) {
    const auto* expired = std::get_if<domain::erase_dead_letters>(&effect);
    if (!expired)
      return false;
    const auto id = expired->dead_letters.front().queue;
    const auto* queue = parts_.queues.table().by_id(id);
    return !queue || dead_letter_max_age(queue->record.options) !=
                       dead_letter_max_age(cleanup_.options.at(id));
  });
}

cleanup_finished cleanup_gate::confirm_trims() {
  cleanup_finished result;
  std::optional<trim_check> check;
  for (auto& effect : cleanup_.entry->effects) {
    auto* trim = std::get_if<domain::trim_partition>(&effect);
    // Apply skips the trims of a deleted queue.
    const auto* queue =
      trim ? parts_.queues.table().by_id(trim->queue) : nullptr;
    if (!queue)
      continue;
    if (!check || check->queue() != trim->queue)
      check.emplace(*parts_.context->store, parts_.registry.tables(),
                    parts_.locks, queue->record,
                    cleanup_.options.at(trim->queue), cleanup_.entry->stamp);
    const auto verdict = check->confirm(*trim);
    if (verdict.shortened)
      result.unfinished_queues.insert(trim->queue);
    if (verdict.advances)
      parts_.pops.gate().add_trim(trim->partition, trim->upto);
  }
  return result;
}

void cleanup_gate::finish(const cleanup_finished& result) {
  cleanup_ = {};
  parts_.pops.gate().clear_trims();
  parts_.locks.unlock(lock_key::cleanup());
  parts_.self->send(parts_.registry.tables().janitor, result);
}

} // namespace queen::actors
