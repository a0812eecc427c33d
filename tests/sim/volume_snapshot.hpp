// A crash-consistent image of a machine's disk, as a cloud provider takes it.

#pragma once

#include "tests/sim/machine.hpp"

namespace queen::sim {

class volume_snapshot {
public:
  /// The machine must have the option `repairs`, and outlive the snapshot.
  volume_snapshot(machine& host, uint64_t seed);

  /// The machine must be down for these two.
  void roll_back_data();
  void roll_back_archive() { roll_back(machine::archive_directory); }

private:
  void roll_back(const std::string& directory);
  void copy_directory(const std::string& directory);

  machine& host_;
  persistence::simulated_disk image_;
  std::map<std::string, std::shared_ptr<const persistence::memory_volume::rows>>
    stores_;
};

} // namespace queen::sim
