// A fork rejects the requests of outbox relays, because a relay deletes from
// its database what it has published. The broker and queenctl share this text.

#pragma once

#include <string_view>

namespace queen::config {

inline constexpr std::string_view fork_rejects_relay =
  "this broker is a fork, so no outbox relay may publish to it";

} // namespace queen::config
