#include "persistence/store/recent_rows.hpp"

#include <algorithm>

namespace queen::persistence {

void recent_rows::swap(recent_rows& other) {
  rows_.swap(other.rows_);
  by_key_.swap(other.by_key_);
  ordered_.swap(other.ordered_);
}

void recent_rows::write(row&& next) {
  constexpr size_t usual_rows = 2048; // saves rehashing under load
  if (rows_.empty())
    by_key_.reserve(usual_rows);
  const auto known = by_key_.find(next.key);
  if (known == by_key_.end()) {
    auto& added = rows_.emplace_back(std::move(next));
    by_key_.emplace(added.key, &added);
    return;
  }
  known->second->type = next.type;
  known->second->value = std::move(next.value);
  known->second->shared = std::move(next.shared);
}

const recent_rows::row* recent_rows::find(std::string_view key) const {
  const auto known = by_key_.find(key);
  return known == by_key_.end() ? nullptr : known->second;
}

std::vector<const recent_rows::row*> recent_rows::sorted() const {
  std::vector<const row*> out;
  out.reserve(rows_.size());
  for (const auto& entry : rows_)
    out.push_back(&entry);
  // A merge sort needs the fewest comparisons.
  std::stable_sort(out.begin(), out.end(),
                   [](auto a, auto b) { return a->key < b->key; });
  return out;
}

bool recent_rows::overlaps(std::string_view lower, std::string_view upper) {
  for (auto i = ordered_.size(); i < rows_.size(); ++i)
    ordered_.insert(rows_[i].key);
  const auto first = ordered_.lower_bound(lower);
  return first != ordered_.end() && (upper.empty() || *first < upper);
}

} // namespace queen::persistence
