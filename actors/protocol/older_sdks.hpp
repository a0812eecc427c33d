// Keeps messages from the workers of SDKs before 0.12.0, which rely on the
// rules of format level 10. Their acks and pushes are still served.

#pragma once

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/replies.hpp"

namespace queen::actors {

/// Whether a Raft group at `level` serves the pop. Errors: upgrade_sdk.
inline result<void> check_sdk(const domain::pop& pop, format_level level) {
  if (!pop.older_sdk || level < feature::current_sdks_only)
    return {};
  return error{errc::upgrade_sdk,
               "the cluster is at format level 11, and serves no worker of an "
               "SDK before 0.12.0: upgrade the SDK. An HTTP client that sends "
               "Queen-Worker or Queen-Pop-Id must also send Queen-Level: 11"};
}

} // namespace queen::actors
