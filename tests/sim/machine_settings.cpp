#include "tests/sim/machine_settings.hpp"

#include "actors/node/buffered_store.hpp"
#include "actors/query/long_read.hpp"
#include "tests/sim/checkers/history.hpp"
#include "tests/sim/edge.hpp"

namespace queen::sim {

namespace {

constexpr uint64_t checkpoint_bytes = segment_bytes;
// So little that a node which was away for a while needs a snapshot.
constexpr size_t retain_bytes = segment_bytes / 4;
constexpr uint32_t retain_ticks = 10;
// From a store that writes every batch through and caches nothing, to one that
// buffers a few dozen requests and caches every row.
constexpr size_t buffer_sizes[] = {1, 1024, 16384, 16384};
constexpr size_t cache_sizes[] = {1, 1024, 8192, 1 << 18};

void shrink_limits(actors::group_limits& limits, std::mt19937_64& random) {
  auto& slices = limits.slices;
  for (auto* limit : {&limits.near_timers_max, &slices.participants,
                      &slices.steps, &slices.timer_fires, &slices.watch_rows,
                      &slices.indexed_keys, &slices.dead_letter_rows,
                      &slices.trimmed_partitions, &slices.expired_rows})
    *limit = 1U << random() % 4;
  ++slices.indexed_keys;
  slices.dead_letter_rows += actors::queries::seek_cost;
}

} // namespace

actors::node_settings random_settings(const machine_options& options,
                                      std::mt19937_64& random) {
  actors::node_settings settings;
  settings.directory = "node";
  settings.groups = options.groups;
  settings.checkpoint_bytes =
    options.checkpoint_bytes ? options.checkpoint_bytes : checkpoint_bytes;
  settings.log.segment_bytes = segment_bytes;
  settings.log.incarnation_seed = random() | 1;
  // Half have so little memory for messages that they read most from the store.
  if (settings.log.incarnation_seed % 4 == 1)
    settings.tail_bytes = 8 << 10;
  // Some load and unload their actors all the time.
  settings.limits.idle_unload_us = random() % 4 == 0 ? 200'000 : 3'000'000;
  if (options.small_limits)
    shrink_limits(settings.limits, random);
  settings.limits.dedup_load_rows = 2;
  settings.limits.partitions_per_part = 2;
  settings.limits.tally_partitions_min = options.tally_partitions_min;
  if (options.candidates_max != 0)
    settings.limits.candidates_max = options.candidates_max;
  // Some evict an actor for nearly every one that they load, and some read
  // every backlog through the block loaders.
  if (random() % 3 == 0)
    settings.loaded_actors_max = 1 + random() % 6;
  if (random() % 2 == 0)
    settings.slow_read_us = 0;
  // Some retain so few entries that a lagging member needs a snapshot.
  bool forgets = random() % 4 == 0 && !options.keeps_log;
  if (!options.keeps_log)
    settings.retain_bytes = forgets ? 500 : retain_bytes;
  settings.retain_ticks = forgets ? 10 : retain_ticks;
  // A copy takes many messages, but not more than a starved leader, which
  // handles one per millisecond, can send while clients wait for a majority.
  settings.snapshots = {options.large_messages ? 16'000U : 2'000U, 3};
  settings.self = options.id;
  settings.shared = options.shared;
  settings.election_us = options.election_us;
  settings.highest_level =
    options.previous_release ? serving_level : newest_level;
  settings.limits.reply_bytes_max = reply_bytes_max;
  settings.members = options.members;
  if (options.joins)
    settings.addresses = std::exchange(settings.members, {});
  return settings;
}

std::unique_ptr<persistence::store>
with_random_buffer(std::unique_ptr<persistence::store> backing,
                   std::mt19937_64& random) {
  const auto buffer_bytes = buffer_sizes[random() % std::size(buffer_sizes)];
  const auto cache_bytes = cache_sizes[random() % std::size(cache_sizes)];
  return actors::make_buffered_store(std::move(backing), buffer_bytes,
                                     cache_bytes);
}

} // namespace queen::sim
