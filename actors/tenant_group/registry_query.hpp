// Admin queries to a tenant group. The callback runs exactly once, inside the
// tenant group's activation, so it must not block.

#pragma once

#include "actors/tenant_group/loaded_actors.hpp"
#include "actors/transaction/recent_transactions.hpp"

#include <functional>
#include <variant>

namespace queen::actors {

struct list_loaded {
  actor_filter filter;
  loaded_position from;
  size_t limit = 0;
  std::function<void(loaded_page)> on_result; // empty on a follower
};

struct find_loaded {
  std::vector<std::string> id; // its parts
  std::function<void(std::optional<live_actor>)> on_result;
};

/// An actor whose failure caused all loaded actors to be restarted.
struct failed_actor {
  domain::time_us at = 0; // by this node's wall clock
  std::string actor, reason;
};

struct group_summary {
  bool leads = false;
  std::vector<size_t> loaded; // parallel to loaded_actors::kinds
  uint64_t restarts = 0;
  std::vector<failed_actor> failed; // the most recent, newest first
};
struct summarize_group {
  std::function<void(group_summary)> on_result;
};

struct list_recent {
  std::function<void(std::shared_ptr<const recent_transactions>)> on_result;
};

struct registry_query {
  std::variant<list_loaded, find_loaded, summarize_group, list_recent> query;
};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::registry_query)
