// Checks the records of RocksDB's MANIFEST. RocksDB takes a record with a
// corrupt length or type for the end of the file: it opens an older state of
// the store without an error, and deletes the newer tables. It also never
// rereads the file while the store is open, but copies it into checkpoints.

#pragma once

#include "config/error.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen::persistence {

/// The part of a MANIFEST from its first record that is not intact.
struct manifest_tail {
  enum class kind : uint8_t {
    /// The file ends inside the record, or holds only zeros from there on. An
    /// append that is in progress looks like this too.
    unfinished,
    /// The last record fails its checksum, or a sector of the record is blank.
    /// Either a power loss tore the write or the disk lost a durable record.
    torn,
    /// No interrupted write explains it.
    corrupt
  };

  kind type = kind::corrupt;
  uint64_t position = 0;
  std::string file_name = {};
};

/// Empty if all records are intact. Leaves `file_name` empty.
std::optional<manifest_tail> find_manifest_tail(std::string_view manifest);

/// The same for the store in `directory`, which may be open. A missing CURRENT
/// or MANIFEST is left for RocksDB to report. Errors: io_failed.
result<std::optional<manifest_tail>>
read_manifest_tail(const std::string& directory);

/// Names the file, the position and the fault.
std::string describe(const std::string& directory, const manifest_tail& tail);

/// Accepts only an unfinished tail. Errors: damaged, io_failed.
result<void> check_rocks_manifest(const std::string& directory);

/// Truncates the MANIFEST of a closed store. Errors: io_failed.
result<void> cut_manifest(const std::string& directory,
                          const manifest_tail& tail);

} // namespace queen::persistence
