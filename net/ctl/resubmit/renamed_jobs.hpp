// Finds the delayed jobs that a repeated step has scheduled under a new name.

#pragma once

#include "net/ctl/command_context.hpp"
#include "net/sdk/cpp/json_text.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/format.h>

#include <map>

namespace queen::ctl::resubmit {

/// The part of a job's name that each execution of its step generates alike, as
/// docs/design/identity.md defines it. Empty if no step has named the job.
inline std::string step_identity(const std::string& name) {
  const auto id = name.substr(name.rfind('/') + 1);
  return id.size() == 36 && id.substr(19, 3) == "b5e" ? id.substr(10) : "";
}

/// The keys of a queue's timers that have such an identity, by identity.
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
