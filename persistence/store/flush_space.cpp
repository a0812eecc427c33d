#include "persistence/store/flush_space.hpp"

#include "persistence/store/store.hpp"

#include <fmt/format.h>

namespace queen::persistence {

uint64_t bytes_missing_to_flush(uint64_t unflushed_bytes,
                                const std::function<uint64_t()>& predict,
                                const result<disk_space>& space) {
  if (!space || unflushed_bytes <= space->available)
    return 0;
  const auto needed = predict();
  return needed - std::min(needed, space->available);
}

uint64_t bytes_missing_to_flush(const store& rows,
                                const result<disk_space>& space) {
  return bytes_missing_to_flush(
    rows.size().memtable_bytes, [&] { return rows.flush_bytes(); }, space);
}

error no_space_to_flush(const std::string& directory, uint64_t missing_bytes) {
  return {
    errc::storage_full,
    fmt::format("store {} needs {} MiB more free disk space, or free inodes, "
                "for a flush; enlarge the disk or remove other files",
                directory, (missing_bytes >> 20) + 1)};
}

error flush_suspended(const std::string& directory) {
  return {errc::storage_full,
          fmt::format(
            "store {} ran out of disk space during a flush, which continues "
            "when there is space; enlarge the disk or remove other files",
            directory)};
}

} // namespace queen::persistence
