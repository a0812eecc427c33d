#include "actors/tenant_group/fenced_reply.hpp"

#include "actors/protocol/attempt_fences.hpp"
#include "actors/query/queries.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

namespace queen::actors {

namespace {

struct keyed_attempt {
  domain::uuid id;
  domain::attempt_stamp stamp;
  uint64_t fingerprint = 0; // 0: a pop
  domain::uuid request_id = {};

  bool may_be_repeat() const {
    return stamp.is_stamped() &&
           (stamp.number > 1 || !stamp.is_fully_numbered());
  }
  /// The attempt's own result stops the same attempts as an arrival fence. An
  /// older result may expire while a node still holds one of them.
  bool is_fenced_by_result(const group_context& context) const {
    if (stamp.number > 1 || fingerprint == 0)
      return false;
    const auto stored = queries::find_stored_result(
      *context.store, context.now(), id, fingerprint);
    const auto* reply =
      stored ? std::get_if<domain::transaction_reply>(&*stored) : nullptr;
    return reply && reply->first_request_id == request_id;
  }
};

domain::reply_to after_fences(tenant_group_actor::pointer self,
                              const context_ptr& context,
                              const keyed_attempt& attempt,
                              domain::reply_to client) {
  if (!attempt.may_be_repeat())
    return client;
  return on_reply([tenant_group = tenant_group_actor{self}, context, attempt,
                   client = std::move(client)](domain::reply reply) mutable {
    if (std::holds_alternative<error>(reply) ||
        attempt.is_fenced_by_result(*context))
      return client(std::move(reply));
    auto fences = missing_fences(*context, attempt.id, attempt.stamp);
    if (fences.empty())
      return client(std::move(reply));
    caf::anon_send(tenant_group,
                   store_fences{context->epoch, std::move(fences),
                                std::move(client), std::move(reply)});
  });
}

} // namespace

domain::reply_to fenced_reply(tenant_group_actor::pointer self,
                              const context_ptr& context,
                              const domain::transaction& command,
                              domain::reply_to client) {
  return after_fences(
    self, context,
    {command.key_id, command.attempt, command.fingerprint, command.request_id},
    std::move(client));
}

domain::reply_to fenced_reply(tenant_group_actor::pointer self,
                              const context_ptr& context,
                              const domain::pop& command,
                              domain::reply_to client) {
  return after_fences(self, context, {command.name, command.attempt},
                      std::move(client));
}

domain::reply_to fenced_reply(tenant_group_actor::pointer self,
                              const context_ptr& context,
                              std::vector<domain::effect> fences,
                              domain::reply_to client) {
  if (fences.empty())
    return client;
  return on_reply([tenant_group = tenant_group_actor{self},
                   epoch = context->epoch, fences = std::move(fences),
                   client = std::move(client)](domain::reply reply) mutable {
    caf::anon_send(tenant_group,
                   store_fences{epoch, std::move(fences), std::move(client),
                                std::move(reply)});
  });
}

} // namespace queen::actors
