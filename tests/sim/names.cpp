#include "tests/sim/names.hpp"

#include "actors/consumer_group/consumer_group_actor.hpp"
#include "actors/dead_letter/dead_letter_actor.hpp"
#include "actors/kv/kv_actor.hpp"
#include "actors/lease/lease_actor.hpp"
#include "actors/node/node.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/query/query_actor.hpp"
#include "actors/replication/raft/raft_actor.hpp"
#include "actors/runtime/io_actor.hpp"
#include "actors/runtime/lane_actor.hpp"
#include "actors/timer_wheel/timer_wheel_actor.hpp"
#include "actors/transaction/transaction_actor.hpp"

#include <caf/scheduled_actor.hpp>

#include <cxxabi.h>
#include <map>
#include <typeindex>
#include <unordered_map>

namespace queen::sim {

namespace {

template <class Handle>
std::pair<const std::type_info*, actor_kind> is(actor_kind kind) {
  return {&typeid(typename Handle::base), kind};
}

template <class Handle>
std::pair<const std::type_info*, actor_kind> on_lane(actor_kind kind) {
  return {&typeid(actors::lane_actor<Handle>), kind};
}

std::string plain_name(const std::type_info& type) {
  static std::map<std::type_index, std::string> known;
  auto& name = known[type];
  if (name.empty()) {
    int failed = 0;
    char* text = abi::__cxa_demangle(type.name(), nullptr, nullptr, &failed);
    name = text && !failed ? text : type.name();
    std::free(text);
    if (auto space = name.rfind("::"); space != std::string::npos)
      name.erase(0, space + 2);
  }
  return name;
}

} // namespace

const char* name_of(actor_kind kind) {
  static constexpr const char* names[] = {
    "other",     "tenant_group",   "transaction", "partition",
    "lease",     "consumer_group", "kv",          "timer_wheel",
    "raft",      "log_writer",     "applier",     "query",
    "peer_link", "janitor",        "dead_letter"};
  return names[static_cast<size_t>(kind)];
}

// An actor's class is its interface; two kinds with the same one share a name.
actor_kind kind_of(const caf::resumable& ready) {
  using namespace queen::actors;
  using enum actor_kind;
  // By address: to hash these long names would be a tenth of a run.
  static const std::unordered_map<const std::type_info*, actor_kind> kinds{
    on_lane<tenant_group_actor>(tenant_group),
    on_lane<transaction_actor>(transaction),
    on_lane<partition_actor>(partition),
    on_lane<lease_actor>(lease),
    on_lane<consumer_group_actor>(consumer_group),
    on_lane<kv_actor>(kv),
    on_lane<timer_wheel_actor>(timer_wheel),
    on_lane<raft_actor>(raft),
    {&typeid(io_actor<log_writer_actor>), log_writer},
    on_lane<applier_actor>(applier),
    is<query_actor>(query),
    is<peer_link_actor>(peer_link),
    is<janitor_actor>(janitor),
    is<dead_letter_actor>(dead_letter),
  };
  if (ready.subtype() != caf::resumable::scheduled_actor &&
      ready.subtype() != caf::resumable::io_actor)
    return other;
  auto known = kinds.find(&typeid(ready));
  return known == kinds.end() ? other : known->second;
}

bool can_be_loaded_again(actor_kind kind) {
  switch (kind) {
  case actor_kind::transaction:
  case actor_kind::partition:
  case actor_kind::lease:
  case actor_kind::kv:
  case actor_kind::consumer_group:
  case actor_kind::timer_wheel:
  case actor_kind::query:
    return true;
  default:
    return false;
  }
}

bool uses_shared_rows(actor_kind kind) {
  using enum actor_kind;
  return kind != other && kind != raft && kind != log_writer &&
         kind != peer_link;
}

std::string name_of(caf::resumable& ready) {
  if (ready.subtype() != caf::resumable::scheduled_actor &&
      ready.subtype() != caf::resumable::io_actor)
    return "caf";
  auto& who = static_cast<caf::scheduled_actor&>(ready);
  std::string out = name_of(kind_of(ready));
  out.resize(std::max<size_t>(out.size(), 15), ' ');
  auto next = who.mailbox().peek();
  if (!next)
    return out + " (nothing)";
  auto& content = next->content();
  for (size_t i = 0; i < content.size(); ++i) {
    auto [number, type] = content.type(i);
    out += ' ';
    out += type ? plain_name(*type) : "#" + std::to_string(number);
  }
  return out;
}

} // namespace queen::sim
