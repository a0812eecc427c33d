// Typed reads of the state store. A row that cannot be read or decoded throws
// persistence::read_failure; it is never reported as absent.
//
// A row that passed the store's checksums but does not decode fails only the
// request. Every replica holds the same bytes, so no repair could help.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

#include <optional>

namespace queen::domain {

/// Decodes the value of a row. A timer's payload refers into `bytes`. Defined
/// for the row types of rows.hpp and for uint64_t. Error texts and headers may
/// be ciphertext.
template <class Row>
Row stored_row(std::string_view bytes);

/// Decrypts error texts and headers, but no payload. Headers whose key is
/// missing stay ciphertext, so that a copy is readable once the key is back.
void decrypt_texts(cursor_record& row, const persistence::store& store);
void decrypt_texts(dead_letter_row& row, const persistence::store& store);
void decrypt_texts(timer_record& row, const persistence::store& store);

/// The row with its error texts and headers decrypted.
template <class Row>
Row stored_row(const persistence::store& store, std::string_view bytes) {
  auto row = stored_row<Row>(bytes);
  if constexpr (requires { decrypt_texts(row, store); })
    decrypt_texts(row, store);
  return row;
}

/// Empty only if the row does not exist. The result owns all of its bytes, and
/// its error texts and headers are decrypted.
template <class Row>
std::optional<Row> read_row(const persistence::store& store,
                            std::string_view key) {
  persistence::row_buffer bytes;
  if (!store.get_into(key, bytes))
    return std::nullopt;
  auto row = stored_row<Row>(store, bytes);
  if constexpr (std::is_same_v<Row, timer_record>)
    row.payload = slice::own(std::string{row.payload.view});
  return row;
}

/// A cursor over the rows with this prefix, at the first key from `from` on.
inline std::unique_ptr<persistence::cursor>
scan_prefix(const persistence::store& store, std::string_view prefix,
            std::string_view from = {}) {
  auto rows = store.scan(prefix, key::prefix_end(prefix));
  rows->seek(prefix < from ? from : prefix);
  return rows;
}

/// Takes the result of a `key::parse_` function for a key of its own table.
inline void require_key(bool parsed) {
  if (!parsed)
    throw persistence::read_failure{
      error{errc::damaged, "invalid key of a stored row"}};
}

} // namespace queen::domain
