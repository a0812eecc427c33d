// Reads what a repair needs to know from a data directory that may be corrupt.

#pragma once

#include "actors/node/node.hpp"
#include "actors/node/recovery/repair_plan.hpp"

namespace queen::actors {

/// The caller holds the directory's lock. Corruption is a finding, not an
/// error. Errors: io_failed, format_newer, bad_setting.
result<directory_survey> survey_directory(const node_settings& settings,
                                          const node_parts& parts);

} // namespace queen::actors
