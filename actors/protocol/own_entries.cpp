#include "actors/protocol/own_entries.hpp"

namespace queen::actors {

std::shared_ptr<in_flight> notifying(applied_listener listener,
                                     sequence_number sequence) {
  auto waiting = std::make_shared<in_flight>();
  waiting->sequence = sequence;
  waiting->listener = std::move(listener);
  return waiting;
}

propose own_entry(const group_context& context,
                  std::vector<domain::effect> effects,
                  std::shared_ptr<const in_flight> waiting,
                  format_level level) {
  auto entry = std::make_shared<domain::log_entry>();
  entry->stamp = context.now();
  entry->effects = std::move(effects);
  entry->level = level;
  return {context.epoch, std::move(entry), std::move(waiting)};
}

} // namespace queen::actors
