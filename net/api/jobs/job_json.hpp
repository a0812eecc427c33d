// A job as the HTTP API shows it.

#pragma once

#include "actors/domain/resources/jobs.hpp"
#include "actors/domain/token_scope.hpp"
#include "config/json/json_writer.hpp"
#include "persistence/payload_key.hpp"

#include <array>

namespace queen::net {

inline constexpr std::array<std::string_view, domain::job_status_count>
  job_status_names{"scheduled", "running",   "retrying",  "waiting",
                   "dead",      "cancelled", "completed", "skipped"};

inline std::string_view job_status_name(domain::job_status status) {
  return job_status_names[static_cast<size_t>(status)];
}

/// Writes the jobs of one queue for one caller.
struct job_writer {
  std::string queue;
  domain::token_scope scope;
  persistence::payload_key_ptr key;

  void write(json_writer& out, domain::job_view job) const;
  /// The member `groups`, without those outside the scope.
  void write_groups(json_writer& out, const domain::job_view& job) const;
};

} // namespace queen::net
