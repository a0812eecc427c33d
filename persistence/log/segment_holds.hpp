// Decides whether a segment that the node itself no longer needs stays for
// lagging members or the archive. A hold gives way before the disk reaches its
// limit. Pure.

#pragma once

#include "persistence/disk/disk.hpp"

#include <atomic>
#include <map>

namespace queen::persistence {

class segment_holds {
public:
  /// Held segments take at most this share of the space that would be free
  /// below the disk limit without them.
  static constexpr unsigned share_percent = 25;

  /// Members need the group's entries after this index. Replaces the group's
  /// earlier hold; nothing ends it.
  void set(uint32_t group, std::optional<uint64_t> after);
  bool empty() const { return after_.empty(); }
  /// `newest` has the highest index of each group in a segment.
  bool covers(const std::map<uint32_t, uint64_t>& newest) const;
  /// `space` counts the held bytes as used.
  static bool fits(uint64_t held_bytes, disk_space space,
                   unsigned limit_percent);

private:
  std::map<uint32_t, uint64_t> after_;
};

/// Holds the entries that are not archived yet, at first all. The archiver
/// moves it, and the log reads it on its own thread.
class archive_hold {
public:
  explicit archive_hold(size_t groups) : after_(groups) {}

  /// Returns whether the hold has changed.
  bool set(uint32_t group, uint64_t after) {
    return after_[group].exchange(after) != after;
  }
  bool covers(const std::map<uint32_t, uint64_t>& newest) const;

private:
  std::vector<std::atomic<uint64_t>> after_;
};

} // namespace queen::persistence
