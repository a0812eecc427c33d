// The files of a repair. Corrupt data is moved into a folder `corrupt-<n>` and
// never deleted. The file REPAIR records the stage, so a repair survives a
// crash:
//
//   requested corrupt-1     the data is in place, and nothing is decided
//   moving corrupt-1        it exists elsewhere, and is being moved there
//   rejoining corrupt-1     it has been moved; the node is not caught up
//
// The second line is the error that began the repair. The rest has a checksum,
// and counts as unknown if that fails, or if version 0.8.0 wrote the file:
//
//   store <group>                      only this store is moved
//   cluster <id>
//   group <term> <index> <members>     one per Raft group; members in hex
//   checksum <XXH3 of the lines above>

#pragma once

#include "persistence/disk/disk.hpp"

namespace queen::persistence {

struct repair_record {
  enum class step : uint8_t { requested, moving, rejoining };
  /// The end of a log that was set aside; zero if unknown.
  struct group {
    uint64_t term = 0, index = 0;
    std::string members = {}; // encoded; empty: unknown

    bool operator==(const group&) const = default;
  };

  step stage = step::requested;
  std::string folder = {}; // relative to the data directory
  std::string cause = {};
  /// The stores that are rebuilt from the log. Empty: all data is moved.
  std::vector<uint32_t> stores = {};
  std::string cluster = {};
  /// Not empty from the first time that all data was moved until the node has
  /// caught up, even if another repair begins meanwhile.
  std::vector<group> groups = {};

  bool operator==(const repair_record&) const = default;
};

class repair {
public:
  /// A disk that keeps corrupting data needs an operator.
  static constexpr size_t quarantines_max = 3;

  repair(disk& storage, std::string directory)
    : disk_(storage), directory_(std::move(directory)) {}

  /// Empty if no repair is in progress. A corrupt file counts as a request.
  result<std::optional<repair_record>> load() const;
  /// Makes the next boot consider a repair. Errors: io_failed, and
  /// recovery_needed if there are `quarantines_max` folders already.
  result<void> request(const error& cause);
  /// Takes a request back, so that the next boot uses the data as it is.
  result<void> withdraw(repair_record record);
  /// Whether anything has been moved for this record.
  result<bool> has_begun(const repair_record& record) const;
  /// Moves the data into the record's folder, or finishes doing so. The caller
  /// holds the directory's lock, and has proof that the data exists elsewhere.
  result<void> set_aside(repair_record record);
  /// The node has caught up.
  result<void> finish();
  /// The number of `corrupt-<n>` folders.
  result<size_t> quarantines() const;
  /// The name of the next such folder.
  result<std::string> unused_folder() const;

private:
  result<void> save(const repair_record& record);

  disk& disk_;
  std::string directory_;
};

} // namespace queen::persistence
