// A view of a store that is written between two reads, as the applier's thread
// can do at any time.

#pragma once

#include "tests/support/memory_store.hpp"

#include <functional>

namespace queen::test {

class racing_store : public persistence::memory_store {
public:
  /// Calls `write` once, before the point read that follows `reads` others.
  racing_store(const persistence::store& inner, int reads,
               std::function<void()> write)
    : memory_store(std::make_shared<persistence::memory_volume>(), "unused"),
      inner_(inner), reads_left_(reads), write_(std::move(write)) {}

  std::optional<std::string> get(std::string_view key) const override {
    if (reads_left_-- == 0)
      write_();
    return inner_.get(key);
  }
  std::unique_ptr<persistence::cursor>
  scan(std::string_view lower, std::string_view upper) const override {
    return inner_.scan(lower, upper);
  }

private:
  const persistence::store& inner_;
  mutable int reads_left_;
  std::function<void()> write_;
};

} // namespace queen::test
