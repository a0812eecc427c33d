#include "actors/node/buffered_store.hpp"

#include "actors/domain/rows.hpp"
#include "persistence/store/write_behind.hpp"

namespace queen::actors {

std::unique_ptr<persistence::store>
make_buffered_store(std::unique_ptr<persistence::store> below,
                    size_t buffer_bytes, size_t cache_bytes) {
  namespace key = domain::key;
  // The tables that a push, a pop or a step reads by key.
  std::string cached_tables = key::looked_up_tables;
  for (const auto& sample :
       {key::owner(0), key::queue_by_id(0), key::all_queues(),
        key::all_accounts(), key::all_tallies(), key::cursors_of_queue(0),
        key::kv_of({}, ""), key::kv_version({}).str()})
    cached_tables += sample.front();
  // Most of their rows are erased within milliseconds.
  const std::string short_lived_tables = key::all_leases() +
                                         key::tally_index_of(0).front() +
                                         key::idle_index_of(0).front();
  // Most reads of these find nothing.
  std::string filtered_tables;
  for (const auto& sample :
       {key::cursors_of_queue(0), key::kv_of({}, ""),
        key::partition_names_of(0), key::timers_of({}, ""), key::outcomes_of(0),
        key::kept_outcome({}), key::fence({}, 0).str()})
    filtered_tables += sample.front();
  return std::make_unique<persistence::write_behind>(
    std::move(below), buffer_bytes, cache_bytes, std::move(cached_tables),
    short_lived_tables, filtered_tables);
}

} // namespace queen::actors
