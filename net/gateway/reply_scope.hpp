// Removes the names outside a token's scope from a reply. The command has
// passed the scope check, but its reply may mention other consumer groups of
// the same queue. Pure.

#pragma once

#include "actors/domain/replies.hpp"
#include "actors/domain/token_scope.hpp"

namespace queen::net {

void hide_names_outside(const domain::token_scope& scope, domain::reply& reply);

} // namespace queen::net
