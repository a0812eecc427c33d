// Holds back the reply to an attempt until its fences are committed. Wrap the
// reply address that releases the attempt's lock, so that no earlier attempt
// runs in between.

#pragma once

#include "actors/tenant_group/tenant_group_actor.hpp"

namespace queen::actors {

domain::reply_to fenced_reply(tenant_group_actor::pointer self,
                              const context_ptr& context,
                              const domain::transaction& command,
                              domain::reply_to client);
domain::reply_to fenced_reply(tenant_group_actor::pointer self,
                              const context_ptr& context,
                              const domain::pop& command,
                              domain::reply_to client);
/// For an administrative write, whose refusal is an answer too.
domain::reply_to fenced_reply(tenant_group_actor::pointer self,
                              const context_ptr& context,
                              std::vector<domain::effect> fences,
                              domain::reply_to client);

} // namespace queen::actors
