// `queend --history`: connects the export to standard output, signals and a
// scratch directory.

#pragma once

#include "actors/node/history/history_export.hpp"

namespace queen::net {

/// Errors: those of `export_history`; shutting_down after a signal, or once
/// standard output is closed.
result<void> print_history(actors::restore_wiring wiring,
                           const persistence::archive_catalog& catalog,
                           const actors::history_query& query,
                           const std::string& temporary_directory);

} // namespace queen::net
