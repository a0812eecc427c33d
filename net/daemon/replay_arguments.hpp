// The command lines of `queend --restore`, `--fork` and `--history`. Pure.

#pragma once

#include "actors/node/history/history_export.hpp"

namespace queen::net {

enum class replay_mode : uint8_t { restore, fork, history };

struct replay_arguments {
  replay_mode mode = replay_mode::restore;
  std::string source, cluster;
  std::optional<actors::entry_id> before;
  uint64_t versions_above = 0;
  bool omits_group = false;    // an entry was named by its index alone
  actors::history_query query; // all modes take `until`
};

/// Requires `is_replay_command`. Errors: bad_request.
result<replay_arguments>
parse_replay_arguments(const std::vector<std::string>& arguments,
                       domain::time_us now);

} // namespace queen::net
