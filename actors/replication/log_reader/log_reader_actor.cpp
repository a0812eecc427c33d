#include "actors/replication/log_reader/log_reader_actor.hpp"

namespace queen::actors {

namespace {

result<raft::stored_entries>
read_stored_entries(const persistence::entry_reader& reader, uint32_t group,
                    const raft::log_read& request) {
  auto batch =
    TRY(reader.read({group, request.first, request.last, request.bytes_max}));
  raft::stored_entries stored{batch.released, batch.before_term, {}};
  stored.backlog_bytes = reader.bytes_from(group, request.first);
  stored.entries.reserve(batch.records.size());
  for (auto& record : batch.records)
    stored.entries.push_back({record.term, record.index,
                              static_cast<raft::entry_kind>(record.tag),
                              std::move(record.payload)});
  return stored;
}

} // namespace

log_reader_actor::behavior_type log_reader(log_reader_actor::pointer self,
                                           persistence::entry_reader reader) {
  return {[self, reader = std::move(reader)](const read_log_entries& read) {
    self->send(
      read.listener,
      log_entries_read{read.request,
                       read_stored_entries(reader, read.group, read.request)});
  }};
}

} // namespace queen::actors
