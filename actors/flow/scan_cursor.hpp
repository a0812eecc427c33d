// The position of a scan that finds partitions which are not in memory. A pass
// runs to the end before the next one starts, so no partition is passed over
// for ever. Pure.

#pragma once

#include <optional>
#include <utility>

namespace queen::actors {

template <class Position>
class scan_cursor {
public:
  /// Nothing is left to find.
  bool done() const { return !from_; }
  Position from() const { return from_.value_or(Position{}); }

  /// The partition at `position` has to be found.
  void include(Position position) {
    auto& lowest =
      from_ && started_ && position < *from_ ? next_pass_from_ : from_;
    if (!lowest || position < *lowest)
      lowest = std::move(position);
  }
  /// The scan has read everything before `next`; none: to the end.
  void advance(std::optional<Position> next) {
    started_ = next.has_value();
    from_ =
      next ? std::move(next) : std::exchange(next_pass_from_, std::nullopt);
  }

private:
  std::optional<Position> from_, next_pass_from_;
  bool started_ = false; // the current pass has read something
};

} // namespace queen::actors
