#include "net/gateway/reply_scope.hpp"

#include "actors/domain/ack_rejections.hpp"
#include "net/api/scope.hpp"

namespace queen::net {

namespace {

/// Visits one reply.
class name_hider {
public:
  explicit name_hider(const domain::token_scope& scope) : scope_(scope) {}

  /// Other replies name only what their command named.
  template <class Reply>
  void operator()(Reply&) const {}

  void operator()(domain::transaction_reply& reply) const {
    hide_lease_holder(reply.error);
    for (auto& ack : reply.acks)
      hide_lease_holder(ack.error);
  }

  void operator()(domain::pop_reply& reply) const {
    for (auto& partition : reply.partitions)
      for (auto& message : partition.messages)
        hide_replay_group(scope_, message);
  }

  void operator()(domain::steps_reply& reply) const {
    for (auto& step : reply.results)
      std::visit(*this, step);
    if (reply.next)
      std::visit(*this, *reply.next);
  }

  void operator()(domain::replays_reply& reply) const {
    std::erase_if(reply.other_groups, [this](const auto& group) {
      return !scope_.allows_group(group);
    });
  }

private:
  void hide_lease_holder(std::string& rejection) const {
    namespace texts = domain::ack_rejection;
    if (!rejection.starts_with(texts::wrong_group))
      return;
    const auto begin = texts::wrong_group.size() + 1; // after the quote
    const auto end = rejection.rfind('"');
    if (end == std::string::npos || end < begin ||
        !scope_.allows_group(rejection.substr(begin, end - begin)))
      rejection = texts::hidden_group;
  }

  const domain::token_scope& scope_;
};

} // namespace

void hide_names_outside(const domain::token_scope& scope,
                        domain::reply& reply) {
  if (scope.limits_groups())
    std::visit(name_hider{scope}, reply);
}

} // namespace queen::net
