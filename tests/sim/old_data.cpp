#include "tests/sim/old_data.hpp"

#include "actors/domain/entry_header.hpp"
#include "actors/node/directory_layout.hpp"
#include "persistence/directory_format.hpp"
#include "persistence/log/log.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

constexpr const char *old_queue = "old", *old_partition = "Default";
constexpr domain::time_us old_stamp = machine::wall_base - 3600 * second;
constexpr raft::term_t old_term = 1;
// The first entry creates the queue, and each further one pushes a message.
constexpr uint64_t first_push_index = 2;

// No workload uses it.
domain::uuid old_tenant(uint32_t group) {
  domain::uuid out;
  out.bytes[13] = 1;
  out.bytes[15] = static_cast<uint8_t>(group);
  return out;
}

domain::uuid old_cluster_id() {
  return domain::make_uuid_v7(old_stamp / 1000, 1, 1);
}

} // namespace

domain::log_entry old_entry(uint32_t group, uint64_t index,
                            format_level level) {
  constexpr domain::queue_id queue_id = 1;
  constexpr domain::partition_id partition_id = 2;
  domain::log_entry out{old_stamp, {}, {}, level};
  if (index < first_push_index) {
    domain::queue_record queue;
    queue.id = queue_id;
    queue.tenant = old_tenant(group);
    queue.name = old_queue;
    queue.created_at = old_stamp;
    out.effects.emplace_back(domain::put_queue{queue, false});
    if (group == 0 && level > first_level)
      out.effects.emplace_back(domain::name_cluster{old_cluster_id()});
    return out;
  }
  domain::append push{queue_id, partition_id, {}};
  auto& message = push.messages.emplace_back();
  message.message_id = domain::make_uuid_v7(old_stamp / 1000, group, index);
  message.payload = domain::slice::own(std::to_string(index));
  out.effects.emplace_back(
    domain::ensure_partition{queue_id, partition_id, old_partition});
  out.effects.emplace_back(std::move(push));
  return out;
}

result<void> write_old_data(persistence::disk& target, uint32_t groups,
                            format_level level) {
  using persistence::record_kind;
  const std::string directory = disk_contents::directory;
  const auto shared = [](std::string bytes) {
    return std::make_shared<const std::string>(std::move(bytes));
  };
  std::vector<persistence::log_append> records;
  for (uint32_t group = 0; group < groups; ++group) {
    records.push_back({record_kind::hard_state, 0, group, old_term, 0,
                       shared(raft::encode(raft::hard_state{old_term, 1}))});
    for (uint64_t index = 1; index <= old_entry_count; ++index)
      records.push_back(
        {record_kind::entry, std::to_underlying(raft::entry_kind::command),
         group, old_term, index,
         shared(
           domain::encode_with_offset(old_entry(group, index, level), 0))});
  }
  TRY(target.make_directory(directory));
  const auto log = TRY(persistence::log::open(
    target, actors::log_directory(directory), {.segment_bytes = segment_bytes},
    [](const persistence::log_append&) { return result<void>{}; }));
  TRY(log->append(records));
  persistence::directory_format format{target, directory};
  TRY(format.create(groups));
  TRY(format.allow(level));
  return level > first_level ? format.name_cluster(to_string(old_cluster_id()))
                             : result<void>{};
}

complaints check_old_data(world& cluster) {
  std::string expected;
  for (auto index = first_push_index; index <= old_entry_count; ++index)
    expected += std::to_string(index);
  complaints out;
  for (uint32_t group = 0; group < cluster.groups(); ++group) {
    const auto reply = cluster.insist(domain::fetch{
      old_tenant(group), {{old_queue, old_partition, 0, 1 << 20}}});
    std::string payloads;
    if (const auto* fetched = std::get_if<domain::fetch_reply>(&reply))
      for (const auto& record : fetched->entries.at(0).records)
        payloads += record.payload;
    if (payloads != expected)
      out.push_back("the old messages of group " + std::to_string(group) +
                    " are now '" + payloads + "'");
  }
  return out;
}

} // namespace queen::sim
