queen_library(queen_actors queen_raft CAF::core absl::time)
# What nearly every source here includes; packages only, so that no change of ours
# compiles it anew.
target_precompile_headers(queen_actors PRIVATE
  <algorithm> <chrono> <deque> <functional> <map> <memory> <optional> <set>
  <string> <unordered_map> <variant> <vector>
  <caf/send.hpp> <caf/typed_actor.hpp> <caf/typed_event_based_actor.hpp>)
queen_unity_build(queen_actors)
queen_unity_group(admin_actor admin one_actor)
queen_unity_group(admin_groups admin raft_groups)
queen_unity_group(domain_ids domain ids)
queen_unity_group(group_events tenant_group told_changes)
queen_unity_group(needs_rows needs read_rows)
queen_unity_group(query_messages query messages query_actor)
queen_unity_group(query_replays query replays_actor timers)
queen_unity_group(query_traces query traces)
