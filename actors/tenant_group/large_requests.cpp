#include "actors/tenant_group/large_requests.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/tenant_group/command_footprint.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

namespace queen::actors {

namespace {

constexpr uint64_t large_working_bytes = 16 << 20;
constexpr uint64_t shared_working_bytes_max = 128 << 20;

/// 0 for a request that is not large.
uint64_t large_bytes_of(const domain::command& command,
                        const persistence::store& store) {
  const auto upper_bound =
    footprint_of(command, [](const std::string&) { return false; });
  if (upper_bound.working_bytes() < large_working_bytes)
    return 0;
  const auto tenant =
    std::visit([](const auto& typed) { return typed.tenant; }, command);
  std::map<std::string, bool> known;
  const auto is_ordered = [&](const std::string& queue) {
    const auto [entry, is_new] = known.try_emplace(queue);
    if (is_new) {
      const auto record = domain::read_row<domain::queue_record>(
        store, domain::key::queue(tenant, queue));
      entry->second = !record || !record->options.unordered;
    }
    return entry->second;
  };
  const auto bytes = footprint_of(command, is_ordered).working_bytes();
  return bytes < large_working_bytes ? 0 : bytes;
}

} // namespace

bool large_requests::admit(request& received, raft::node_id origin,
                           const persistence::store& store) {
  const auto bytes = large_bytes_of(*received.command, store);
  if (bytes == 0)
    return true;
  auto& own = bytes_[origin];
  if (!own)
    own = std::make_shared<std::atomic<uint64_t>>(0);
  uint64_t others = 0;
  for (const auto& [node, used] : bytes_)
    others += node == origin ? 0 : used->load();
  // `overloaded` promises that the request had no effect, but a retry may have.
  if (!received.is_retry && others > 0 &&
      others + *own + bytes > shared_working_bytes_max) {
    received.client(error{errc::overloaded,
                          "the leader is executing the large requests of "
                          "another node; retry later"});
    return false;
  }
  *own += bytes;
  // Also released if a leadership ends without a reply.
  std::shared_ptr<void> charge{nullptr, [own, bytes](void*) { *own -= bytes; }};
  received.client =
    on_reply([charge = std::move(charge), client = std::move(received.client)](
               domain::reply reply) mutable {
      charge.reset();
      client(std::move(reply));
    });
  return true;
}

} // namespace queen::actors
