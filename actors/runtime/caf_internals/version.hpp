// Only this folder may use `caf::detail`, which CAF changes without notice.
// tests/tidy/check-sources enforces that.

#pragma once

#include <caf/config.hpp>

static_assert(CAF_MAJOR_VERSION == 0 && CAF_MINOR_VERSION == 17,
              "Queen requires CAF 0.17. To use another version, port "
              "actors/runtime/caf_internals and net/scheduler");
