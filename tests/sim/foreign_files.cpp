#include "tests/sim/foreign_files.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

constexpr struct {
  const char *directory, *name;
} foreign_files[] = {{"node/snapshots", "mine"}, {"node", "room"}};

} // namespace

void create_foreign_files(persistence::simulated_disk& disk) {
  for (auto& [directory, name] : foreign_files) {
    auto made = disk.create(std::string{directory} + "/" + name,
                            persistence::buffering::system);
    (void)(*made)->write_at(0, "mine");
    (void)(*made)->sync();
    (void)disk.sync_directory(directory);
  }
}

bool has_foreign_files(persistence::simulated_disk& disk) {
  return std::all_of(
    std::begin(foreign_files), std::end(foreign_files), [&](auto& file) {
      auto bytes = disk.bytes(std::string{file.directory} + "/" + file.name);
      return bytes && *bytes == "mine";
    });
}

} // namespace queen::sim
