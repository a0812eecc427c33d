#include "net/api/caller.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/text.hpp"
#include "actors/node/node.hpp"

#include <algorithm>

namespace queen::net {

namespace {

struct subject_setter {
  const std::string& subject;
  bool at_level;              // the Raft group has reached that level
  bool records_principal;     // it has reached `feature::principal`
  bool records_pop_principal; // and `feature::pop_principal`

  template <class Command>
  void operator()([[maybe_unused]] Command& command) const {
    if constexpr (requires { command.principal; })
      command.principal = subject;
  }
  void operator()(domain::transaction& command) const {
    // This node may not know yet that the leader records principals.
    if (at_level || std::any_of(command.timers.begin(), command.timers.end(),
                                [](auto& op) { return op.manual; }))
      command.principal = subject;
  }
  void operator()(domain::cancel_job& command) const {
    set_if_recorded(command);
  }
  void operator()(domain::retry_jobs& command) const {
    set_if_recorded(command);
  }
  void operator()(domain::add_trace& command) const {
    set_if_recorded(command);
  }
  void operator()(domain::pop& command) const {
    if (at_level)
      name_worker(command);
  }
  void operator()(domain::commit_steps& command) const {
    for (auto& step : command.steps)
      step.body.principal = subject;
    if (command.next)
      name_worker(*command.next);
  }

private:
  /// These commands have the field only from that level on.
  template <class Command>
  void set_if_recorded(Command& command) const {
    if (records_principal)
      command.principal = subject;
  }
  void name_worker(domain::pop& pop) const {
    if (pop.auto_ack && records_pop_principal)
      pop.principal = subject;
    if (pop.worker.empty())
      pop.worker =
        subject.substr(0, domain::utf8_prefix_size(subject, worker_bytes_max));
  }
};

} // namespace

void add_caller(domain::command& command, const std::string& subject,
                const actors::node& node, uint32_t group) {
  auto pop = std::get_if<domain::pop>(&command);
  if (subject.empty() && (!pop || pop->worker.empty()))
    return;
  const auto level = node.status(group).level.load();
  const bool at_level = level >= feature::caller;
  const bool readable =
    at_level || node.members_support(group, feature::caller);
  if (readable && !subject.empty())
    std::visit(subject_setter{subject, at_level, level >= feature::principal,
                              level >= feature::pop_principal},
               command);
  if (!readable && pop)
    pop->worker.clear();
}

} // namespace queen::net
