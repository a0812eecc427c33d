#include "net/gateway/level_check.hpp"

#include <fmt/format.h>

#include <charconv>

namespace queen::net {

result<format_level> read_client_level(const header_lookup& header) {
  const auto text = header("queen-level");
  format_level level = 0;
  if (!text)
    return level;
  const auto* end = text->data() + text->size();
  if (std::from_chars(text->data(), end, level).ptr != end || level == 0)
    return error{errc::bad_request,
                 fmt::format("Queen-Level must be a format level, such as {}",
                             unsigned{newest_level})};
  return level;
}

result<void> check_client_level(format_level client_level,
                                format_level group_level, bool is_current) {
  if (client_level <= group_level)
    return {};
  if (!is_current && client_level <= newest_level)
    return error{errc::no_leader, "this node has no leader or has not caught "
                                  "up, so it does not know the format level"};
  return error{
    errc::cluster_version,
    fmt::format("the cluster is at format level {0}, but this client needs "
                "level {1}: upgrade every node to {2}, then run `queenctl "
                "cluster format {1}`",
                unsigned{group_level}, unsigned{client_level},
                client_level <= newest_level ? version_reading(client_level)
                                             : "the release of the client")};
}

bool is_about_nodes(const route& target) {
  return target.level == access_level::cluster ||
         target.level == access_level::anonymous ||
         !target.pattern.starts_with("/api/") ||
         target.pattern.starts_with("/api/v1/raft/") ||
         target.pattern == "/api/v1/needs";
}

} // namespace queen::net
