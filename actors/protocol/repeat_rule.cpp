#include "actors/protocol/repeat_rule.hpp"

#include <type_traits>

namespace queen::actors {

namespace {

template <class Command, class... Listed>
constexpr bool is_listed_command = (std::is_same_v<Command, Listed> || ...);

template <class Command>
bool needs_call_fence([[maybe_unused]] const Command& command) {
  using namespace domain;
  constexpr bool by_call =
    is_listed_command<Command, configure_queue, delete_queue, move_group,
                      subscribe_group, pause_group, set_flow,
                      replay_dead_letter, replay_dead_letters,
                      remove_dead_letters, cancel_job, cancel_jobs, retry_jobs,
                      add_trace, change_members, extend_lease>;
  constexpr bool by_key =
    is_listed_command<Command, domain::transaction, commit_steps, pop>;
  constexpr bool harmless =
    read_only_command<Command> ||
    is_listed_command<Command, watch_keys, describe_flow, raise_format,
                      enable_encryption>;
  static_assert(by_call || by_key || harmless);
  if constexpr (requires { command.dry_run; })
    return by_call && !command.dry_run;
  else
    return by_call;
}

} // namespace

bool is_fenced_by_call(const domain::command& command) {
  return std::visit([](const auto& typed) { return needs_call_fence(typed); },
                    command);
}

} // namespace queen::actors
