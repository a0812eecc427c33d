// A program sends its definition of a queue at every start. The queue records
// each defined value, so that a repeat does not undo an operator's change.
// Options are compared one by one, because two programs may define different
// ones.

#pragma once

#include "actors/domain/resources/queues.hpp"

#include <algorithm>
#include <charconv>

namespace queen::actors {

inline domain::defined_option
to_defined_option(const domain::option_change& change) {
  if (change.reset)
    return {change.name, "null"};
  char digits[32];
  const auto end = std::to_chars(digits, std::end(digits), change.value()).ptr;
  return {change.name, std::string{digits, end}};
}

/// The command without the options that `recorded` has with the same value.
inline domain::configure_queue
without_unchanged(domain::configure_queue command,
                  const std::vector<domain::defined_option>& recorded) {
  std::erase_if(command.options, [&](const auto& change) {
    return std::ranges::contains(recorded, to_defined_option(change));
  });
  return command;
}

inline void record_definition(const domain::configure_queue& command,
                              std::vector<domain::defined_option>& recorded) {
  for (const auto& change : command.options) {
    std::erase_if(
      recorded, [&](const auto& option) { return option.name == change.name; });
    recorded.push_back(to_defined_option(change));
  }
}

} // namespace queen::actors
