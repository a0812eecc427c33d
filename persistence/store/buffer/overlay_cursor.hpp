// A cursor over stored rows and the buffered changes that are newer.

#pragma once

#include "persistence/store/store.hpp"

#include <map>

namespace queen::persistence {

/// By key. An empty value is an erased row.
using row_overlay =
  std::map<std::string, std::optional<shared_row>, std::less<>>;

/// `changes` must lie within the bounds of the scan.
std::unique_ptr<cursor> with_overlay(std::unique_ptr<cursor> stored,
                                     row_overlay changes);

} // namespace queen::persistence
