#include "net/metrics/row_counts.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::net {

row_counts count_keys_and_timers(const persistence::store& store) {
  const auto count = [&](const std::string& prefix) {
    uint64_t sum = 0;
    for (auto rows = domain::scan_prefix(store, prefix); rows->valid();
         rows->next())
      ++sum;
    return sum;
  };
  return {count(domain::key::timers_due()), count("k")};
}

} // namespace queen::net
