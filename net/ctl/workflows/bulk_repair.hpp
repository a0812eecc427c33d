// `workflow retry`, `resume` and `dismiss` with `--all`.

#pragma once

#include "net/ctl/workflows/workflow_client.hpp"

namespace queen::ctl {

enum class repair_kind : uint8_t { retry, resume, dismiss };

/// Retries or dismisses the failed runs, or resumes the blocked and stalled
/// ones, that the flags select. Returns the exit code.
int repair_all(command_context& ctx, workflow_client& workflow,
               repair_kind kind);

} // namespace queen::ctl
