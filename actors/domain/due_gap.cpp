#include "actors/domain/due_gap.hpp"

#include "actors/domain/stored_rows.hpp"

#include <algorithm>

namespace queen::domain {

namespace {

constexpr const char* row_prefix = "gap due ";

} // namespace

std::string due_gap::key() const {
  return key::meta(row_prefix + to_string(cluster));
}

std::optional<due_gap> take_left_gap(std::vector<due_gap>& gaps, uint64_t term,
                                     const skip_versions& effect) {
  const auto found = std::ranges::find(gaps, effect.cluster, &due_gap::cluster);
  if (found == gaps.end() || term <= found->last_term)
    return std::nullopt;
  const auto left = *found;
  gaps.erase(found);
  return left;
}

std::vector<due_gap> due_gaps(const persistence::store& store) {
  const auto prefix = key::meta(row_prefix);
  std::vector<due_gap> out;
  for (auto rows = scan_prefix(store, prefix); rows->valid(); rows->next()) {
    const auto cluster = parse_uuid(rows->key().substr(prefix.size()));
    const auto term = decode_number(rows->value());
    if (!cluster || !term)
      throw persistence::read_failure{
        error{errc::damaged, "invalid row of a due gap in key versions"}};
    out.push_back({*cluster, *term});
  }
  return out;
}

} // namespace queen::domain
