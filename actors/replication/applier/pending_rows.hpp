// A write batch that can be read before it is written, so that an entry sees
// the writes of earlier entries in the same batch. Rows that apply never reads
// back (appends, cursors, dead letters) bypass the overlay.

#pragma once

#include "persistence/store/buffer/row_table.hpp"
#include "persistence/store/store.hpp"

#include <utility>
#include <vector>

namespace queen::actors {

class pending_rows {
public:
  explicit pending_rows(persistence::store& store);

  /// Visible to `get` immediately.
  void put(std::string_view key, std::string_view value);
  void erase(std::string_view key);
  /// Erases every key with this prefix, including those written by `put`. Pass
  /// `written` if the batch has no puts under the prefix, so that the store
  /// lists all of its keys.
  void erase_prefix(const std::string& prefix, bool written);

  /// Not visible to `get` before the next `write`.
  void put_unread(std::string_view key, std::string_view value);
  void put_unread(std::string_view key, const persistence::shared_row& value);
  void erase_unread(std::string_view key);
  /// Only for ranges whose keys are written with `put_unread`.
  void erase_range_unread(std::string_view begin, std::string_view end);
  /// The size of an erased range's rows below `end`; of all if `end` is empty.
  struct size_sample {
    uint64_t bytes = 0;
    std::string end;
  };
  /// Like `erase_range_unread`, for a range that has no puts in the batch.
  size_sample erase_written(std::string_view begin, std::string_view end);
  /// Announces many `erase_written` within this range, which then share one
  /// search of the store.
  void list_ahead(std::string_view begin, std::string_view end);

  std::optional<std::string> get(std::string_view key) const;
  /// Decodes a row, if it exists. `Row` must own its bytes.
  template <class Row>
  result<std::optional<Row>>
  read(std::string_view key, result<Row> (*decode)(std::string_view)) const {
    persistence::row_buffer bytes;
    if (!get_into(key, bytes))
      return std::optional<Row>{};
    auto row = TRY(decode(bytes));
    return std::optional<Row>{std::move(row)};
  }

  /// Visits every row with this prefix, in the overlay and in the store. The
  /// visitor must not write rows with that prefix.
  template <class Visitor>
  void for_each(const std::string& prefix, Visitor visit) const;

  /// How many ranges `erase_written` found too large for point deletions since
  /// the last call.
  size_t take_bulk_erases() { return std::exchange(bulk_erases_, 0); }

  bool empty() const { return batch_->empty(); }
  size_t bytes() const { return batch_->bytes(); }
  const persistence::store& store() const { return store_; }

  /// Writes the batch atomically.
  result<void> write();

private:
  using change_kind = persistence::row_change::kind;

  std::vector<persistence::stored_key>
  list_keys(std::string_view begin, std::string_view end, size_t limit) const;
  bool get_into(std::string_view key, persistence::row_buffer& out) const;
  bool erased(std::string_view key) const;
  static std::string end_of(std::string_view prefix);

  persistence::store& store_;
  std::unique_ptr<persistence::write_batch> batch_;
  mutable persistence::row_table overlay_; // sorts on demand
  std::string listed_from_;
  persistence::key_slice listed_;
  std::vector<std::string> erased_prefixes_;
  size_t bulk_erases_ = 0;
};

template <class Visitor>
void pending_rows::for_each(const std::string& prefix, Visitor visit) const {
  auto end = end_of(prefix);
  for (const auto* row : overlay_.range(prefix, end))
    if (!row->erased)
      visit(row->key.bytes, row->value);
  if (erased(prefix))
    return;
  auto rows = store_.scan(prefix, end);
  for (rows->seek(prefix); rows->valid(); rows->next())
    if (!overlay_.find(rows->key()) && !erased(rows->key()))
      visit(rows->key(), rows->value());
}

} // namespace queen::actors
