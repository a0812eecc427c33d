// Finds the delayed jobs that a repeated step has scheduled under a new name.

#pragma once

#include "config/identity_patterns.hpp"
#include "net/ctl/command_context.hpp"
#include "net/sdk/cpp/json_text.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/format.h>

#include <map>

namespace queen::ctl::resubmit {

/// The keys of a queue's timers that have a step's identity, by identity.
inline std::multimap<std::string, std::string>
read_step_jobs(command_context& ctx, const std::string& queue) {
  std::multimap<std::string, std::string> keys;
  std::string after;
  do {
    const auto response = ctx.get(fmt::format(
      "/api/v1/timers/{}?limit=1000{}{}", client::percent_encode(queue),
      after.empty() ? "" : "&after=", client::percent_encode(after)));
    const client::json_view page{response.text};
    for (const auto row : page["rows"].elements()) {
      const auto key = row["timerKey"].string();
      if (const auto identity = step_identity(key); !identity.empty())
        keys.emplace(identity, key);
    }
    after = page["truncated"].is_true() ? page["nextAfter"].string() : "";
  } while (!after.empty());
  return keys;
}

} // namespace queen::ctl::resubmit
