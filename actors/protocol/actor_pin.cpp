#include "actors/protocol/actor_pin.hpp"

#include "actors/protocol/actor_binding.hpp"

#include <caf/send.hpp>

namespace queen::actors {

actor_pin::actor_pin(std::shared_ptr<actor_binding> binding)
  : binding_(std::move(binding)) {
  if (binding_)
    ++binding_->pins_;
}

void actor_pin::release_and_offer() noexcept {
  if (--binding_->pins_ == 0 && binding_->evicted)
    caf::anon_send(binding_->tenant_group, binding_->offer());
}

} // namespace queen::actors
