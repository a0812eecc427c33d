// Parses and writes the fields of a recurring timer.

#pragma once

#include "actors/domain/recurrence.hpp"
#include "config/json/json_reader.hpp"
#include "config/json/json_writer.hpp"

namespace queen::net {

struct parsed_recurrence {
  std::optional<domain::recurrence> rule; // empty for a one-shot timer
  std::string member, problem;            // empty if the fields are valid
};
parsed_recurrence read_recurrence(json_value timer);

/// Writes the members `every` to `run` into an open object.
void write_recurrence(json_writer& out,
                      const std::optional<domain::timer_runs>& runs);

} // namespace queen::net
