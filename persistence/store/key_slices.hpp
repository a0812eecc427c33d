// Lists keys with a bound on the work. `store::list_keys` bounds only its
// result, and passes over any number of erased rows.

#pragma once

#include "persistence/store/store.hpp"

namespace queen::persistence {

/// All keys from the requested start up to `end`, which is exclusive.
struct key_slice {
  std::vector<stored_key> keys;
  std::string end;
};

class key_slices {
public:
  virtual ~key_slices() = default;
  /// Examines about `limit` rows. Empty if it cannot do better than
  /// `list_keys`.
  virtual std::optional<key_slice> try_list_slice(std::string_view lower,
                                                  std::string_view upper,
                                                  size_t limit) const = 0;
};

/// `limit` must be positive.
inline key_slice list_slice(const store& source, std::string_view lower,
                            std::string_view upper, size_t limit) {
  if (const auto* bounded = dynamic_cast<const key_slices*>(&source))
    if (auto slice = bounded->try_list_slice(lower, upper, limit))
      return std::move(*slice);
  key_slice slice{source.list_keys(lower, upper, limit), std::string{upper}};
  if (slice.keys.size() == limit)
    slice.end = slice.keys.back().key + '\0';
  return slice;
}

} // namespace queen::persistence
