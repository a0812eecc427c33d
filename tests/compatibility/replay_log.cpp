// replay_log DATA GROUP SCRATCH: applies a Raft group's log in the data
// directory DATA to a new store in SCRATCH, and prints that store's rows as
// `ldb --hex scan` does. It stops at the last entry of DATA's own store, or at
// the end of the log if that store is empty. Unlike a boot, it appends nothing.

#include "actors/domain/entry_header.hpp"
#include "actors/node/directory_layout.hpp"
#include "actors/node/group_replay.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "config/ensure.hpp"
#include "persistence/disk/posix_disk.hpp"
#include "persistence/log/log_survey.hpp"
#include "persistence/store/rocks_store.hpp"

#include <cstdio>
#include <print>

namespace queen::test {

namespace {

result<std::unique_ptr<persistence::store>>
open_store(const std::string& path) {
  constexpr size_t memory_bytes = size_t{16} << 20;
  constexpr int open_files = 64;
  static const auto shared =
    persistence::make_shared_resources(memory_bytes, memory_bytes, open_files);
  return persistence::open_rocks_store(path, shared,
                                       persistence::store_recovery::from_log);
}

result<std::vector<raft::entry>> read_entries(const std::string& data,
                                              uint32_t group) {
  actors::group_replay log{0, 0};
  persistence::log_surveyor surveyor;
  surveyor.on_record = [&](persistence::log_append record) {
    const bool is_accepted =
      record.group != group || static_cast<bool>(log.add(std::move(record)));
    ENSURE(is_accepted);
  };
  bool has_gap = false;
  surveyor.on_gap = [&] { has_gap = true; };
  persistence::posix_disk disk;
  const bool has_first_segment =
    TRY(persistence::survey_log(disk, actors::log_directory(data), surveyor));
  if (has_gap || !has_first_segment)
    return error{errc::damaged, "the log is incomplete"};
  return log.take().entries;
}

result<void> apply_entry(actors::applier_state& state,
                         const raft::entry& entry) {
  switch (entry.kind) {
  case raft::entry_kind::command: {
    const auto header = TRY(domain::decode_entry_header(*entry.payload));
    const auto decoded = TRY(domain::decode_entry(entry.payload));
    TRY(state.apply(entry.index, entry.term, decoded, header.clock_offset_us));
    break;
  }
  case raft::entry_kind::noop:
    state.skip(entry.index, entry.term);
    break;
  case raft::entry_kind::members:
    state.put_members(entry.index, entry.term, *entry.payload);
    break;
  }
  return state.commit();
}

std::string hex(std::string_view bytes) {
  constexpr std::string_view digits = "0123456789ABCDEF";
  std::string text = "0x";
  for (const unsigned char byte : bytes)
    text.append({digits[byte / 16], digits[byte % 16]});
  return text;
}

result<void> replay(const std::string& data, uint32_t group,
                    const std::string& scratch) {
  const auto frozen = TRY(open_store(actors::store_directory(data, group)));
  const auto end = TRY(actors::applier_state::stored_position(*frozen)).index;
  const auto entries = TRY(read_entries(data, group));
  const auto store = TRY(open_store(scratch));
  actors::applier_state state{*store};
  TRY(state.load());
  for (const auto& entry : entries)
    if (end == 0 || entry.index <= end)
      TRY(apply_entry(state, entry));
  const auto rows = store->scan("", "\xff\xff");
  for (rows->seek(""); rows->valid(); rows->next())
    std::println("{} : {}", hex(rows->key()), hex(rows->value()));
  return {};
}

} // namespace

} // namespace queen::test

int main(int argc, char** argv) {
  if (argc != 4) {
    std::println(stderr, "usage: replay_log DATA GROUP SCRATCH");
    return 2;
  }
  const auto group = static_cast<uint32_t>(std::stoul(argv[2]));
  const auto replayed = queen::test::replay(argv[1], group, argv[3]);
  if (!replayed)
    std::println(stderr, "replay_log: {}", replayed.reason().detail);
  return replayed ? 0 : 1;
}
