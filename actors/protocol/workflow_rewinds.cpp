#include "actors/protocol/workflow_rewinds.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"
#include "config/json/json_writer.hpp"

#include <algorithm>

namespace queen::actors::workflow_rewinds {

using namespace domain;

namespace {

constexpr std::string_view queue_prefix = "wf.";
constexpr std::string_view probe_suffix = ".probe";

} // namespace

std::optional<put_kv> mark(const move_group& command, const std::string& queue,
                           time_us now) {
  const bool only_skips = command.to == group_target::end && !command.offset;
  if (only_skips || command.group != "workflow" ||
      !queue.starts_with(queue_prefix))
    return std::nullopt;
  put_kv effect;
  effect.tenant = events::storage_tenant(command.tenant);
  effect.ns = mark_namespace;
  effect.key = queue;
  effect.value = slice::own("true");
  effect.version = static_cast<version_t>(now);
  return effect;
}

std::string mark_key(const uuid& tenant, const std::string& queue) {
  return key::kv(events::storage_tenant(tenant), mark_namespace, queue).str();
}

std::optional<kv_row> read_as_key(const persistence::store& store,
                                  const uuid& tenant, std::string_view ns,
                                  std::string_view key) {
  if (key != "rewinds" || !ns.starts_with(queue_prefix) ||
      !ns.ends_with(probe_suffix))
    return std::nullopt;
  const std::string queue{ns.substr(0, ns.size() - probe_suffix.size())};
  const auto stored = read_row<kv_row>(store, mark_key(tenant, queue));
  const time_us rewound_at = stored ? stored->updated_at : 0;
  const auto complete_since = static_cast<time_us>(
    read_row<uint64_t>(store, key::meta(complete_since_row)).value_or(0));
  if (rewound_at == 0 && complete_since == 0)
    return std::nullopt;
  kv_row row;
  row.value = json_writer{}
                .begin_object()
                .time("rewoundAt", rewound_at)
                .time("completeSince", complete_since)
                .end_object()
                .take();
  row.version = 1;
  row.updated_at = std::max(rewound_at, complete_since);
  return row;
}

} // namespace queen::actors::workflow_rewinds
