#pragma once

#include "net/client/ctl/job.hpp"

namespace queen::ctl {

/// `queenctl tail`.
int tail(job& j);

/// A temporary group: `tail --cg queenctl-tail` deletes it when it ends.
constexpr std::string_view own_tail_group = "queenctl-tail";

} // namespace queen::ctl
