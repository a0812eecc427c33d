// Client requests after the HTTP front end has validated them: ids have been
// generated and payloads are slices of the request body. A command is immutable
// once sent, because many actors read it concurrently.
//
// Each file in resources/ declares the commands and replies of one resource.
// `describe` lists a struct's fields in their encoded order (field_codec.hpp).
// `principal` is the subject of the caller's token, recorded in audit events
// and log entries; it is empty without authentication.
//
// A command declares its traits as members, which operations.hpp detects:
//
//   changes_group        it waits for other changes to its consumer group
//   repeatable_read      its reply may be dropped and read again if memory is
//                        short
//   read_only            a query actor serves it; otherwise the sequencer must
//                        have a handler for it
//   wait_ms, set_wait_ms it may long-poll
//   pop_part             it delivers messages, and so may take a lease

#pragma once

#include "actors/domain/one_of.hpp"
#include "actors/domain/resources/cluster.hpp"
#include "actors/domain/resources/consumer_groups.hpp"
#include "actors/domain/resources/dead_letters.hpp"
#include "actors/domain/resources/fetch.hpp"
#include "actors/domain/resources/flow.hpp"
#include "actors/domain/resources/jobs.hpp"
#include "actors/domain/resources/kv.hpp"
#include "actors/domain/resources/messages.hpp"
#include "actors/domain/resources/pop.hpp"
#include "actors/domain/resources/queues.hpp"
#include "actors/domain/resources/steps.hpp"
#include "actors/domain/resources/timers.hpp"
#include "actors/domain/resources/traces.hpp"
#include "actors/domain/resources/transaction.hpp"

#include <map>
#include <string>
#include <variant>

namespace queen::domain {

// clang-format off
#define COMMAND(name, ...) , name
using command = one_of<void
#include "actors/domain/operations.def"
>;
// clang-format on

/// Encodes at the lowest format level that can represent it.
std::string encode(const command& record);

} // namespace queen::domain
