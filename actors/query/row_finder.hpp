// Looks up many rows of one table. Keys that ascend in small steps, as those of
// jobs do, cost as little as a scan.

#pragma once

#include "actors/domain/stored_rows.hpp"

namespace queen::actors::queries {

template <class Row>
class row_finder {
public:
  row_finder(const persistence::store& store, std::string prefix)
    : store_(store), prefix_(std::move(prefix)) {}

  std::optional<Row> find(std::string key) {
    if (++lookups_ <= point_reads)
      return domain::read_row<Row>(store_, key);
    if (!rows_)
      rows_ = domain::scan_prefix(store_, prefix_, key);
    else if (key < last_key_)
      rows_->seek(key);
    for (int steps = 0; rows_->valid() && rows_->key() < key; ++steps)
      steps < steps_per_seek ? rows_->next() : rows_->seek(key);
    last_key_ = std::move(key);
    if (!rows_->valid() || rows_->key() != last_key_)
      return std::nullopt;
    return domain::stored_row<Row>(store_, rows_->value());
  }

private:
  static constexpr size_t point_reads = 2; // cost as much as opening a cursor
  static constexpr int steps_per_seek = 8;

  const persistence::store& store_;
  std::string prefix_, last_key_;
  size_t lookups_ = 0;
  std::unique_ptr<persistence::cursor> rows_;
};

} // namespace queen::actors::queries
