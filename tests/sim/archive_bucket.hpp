// Ships the archives of simulated machines to one disk, as `rclone move` does,
// and checks that no node changes or deletes a finished file.

#pragma once

#include "tests/sim/checkers/history.hpp"
#include "tests/sim/machine.hpp"

namespace queen::sim {

class archive_bucket {
public:
  /// Copies the finished files, and removes those for which `moves` is true.
  complaints ship(machine& source, const std::function<bool()>& moves);
  /// Moves the finished files for which `moves` is true, and leaves the others.
  void move_some(machine& source, int64_t now_us,
                 const std::function<bool()>& moves);
  /// The lifecycle rule, for files that `move_some` has shipped.
  void expire_before(int64_t time_us);
  /// Reports the base that the marker names as missing, if the bucket lacks it.
  void check_base(machine& source);

  persistence::simulated_disk disk;
  bool moves_bases = true; // in `move_some`

private:
  /// By node and boot, because a crash may undo the last rename.
  std::map<std::pair<raft::node_id, uint64_t>, std::set<std::string>> waiting_;
  std::map<std::string, int64_t> shipped_at_; // by path
};

} // namespace queen::sim
