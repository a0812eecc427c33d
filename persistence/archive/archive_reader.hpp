// Reads the entries of one Raft group from an archive, in order. It holds only
// the files that have the current entry, and requires all of them to agree.

#pragma once

#include "persistence/archive/archive_catalog.hpp"

namespace queen::persistence {

class archive_reader {
public:
  /// The catalog must outlive the reader.
  archive_reader(const archive_catalog& catalog, uint32_t group)
    : catalog_(catalog), group_(group) {}

  /// The next entry must follow `position`, at which `source` ends.
  void continue_after(const archive_position& position, std::string source);

  /// Empty if no intact file has the entry. Each index must exceed the one
  /// before. Errors: recovery_needed if two files conflict; format_newer.
  result<std::optional<archived_entry>> read(uint64_t index);

  /// Where the first file starts that has not been opened; empty if none.
  std::optional<uint64_t> next_file_index() const;
  size_t corrupt_files() const { return corrupt_files_; }

private:
  struct loaded_file {
    std::string path;
    archive_file contents;
  };

  result<void> load_files(uint64_t index);

  const archive_catalog& catalog_;
  const uint32_t group_;
  size_t next_file_ = 0, corrupt_files_ = 0;
  std::vector<loaded_file> loaded_;
  std::optional<archive_position> previous_;
  std::string previous_source_;
};

/// Reads every file and base, and reports corruption, gaps and conflicts to the
/// catalog's `warn`. Returns their number. Errors: format_newer.
result<size_t> verify_archive(archive_catalog catalog);

} // namespace queen::persistence
