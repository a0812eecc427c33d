// Is there one order of all calls on a key, each between its question and its
// answer, that explains every answer? Searched as Wing and Gong do, with Lowe's
// memory of what was tried. Versions count: they only grow, and whoever reads a
// row learns its version.

#pragma once

#include "tests/sim/checkers/history.hpp"

#include <optional>

namespace queen::sim {

struct key_call {
  enum class kind : uint8_t { get, put, erase, incr, check };

  span when;
  fate end = fate::unknown;
  kind what = kind::get;
  std::string value;              // put
  int64_t delta = 0;              // incr
  std::optional<uint64_t> expect; // 0: that there is no row
  // The answer. Done: a write that won, a check that held, a get. Refused: a
  // write that lost. What it showed of the row: after a write that won the new
  // one, else the one that was there; version 0 is no row.
  std::string seen;
  uint64_t version = 0;
};

/// `name` is for the complaint. A search past `tries` complains too, because
/// refuting a history takes far longer than confirming one.
complaints check_linearizable(const std::string& name,
                              const std::vector<key_call>& calls,
                              uint64_t tries = 2'000'000);

} // namespace queen::sim
