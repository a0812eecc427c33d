// What goes wrong in a run, drawn from its seed before it begins, so that a
// failing run can be tried again with less.

#pragma once

#include "tests/sim/world.hpp"

#include <set>

namespace queen::sim {

enum class fault_kind : uint8_t {
  kill,   // power loss; boots again
  torn,   // power loss in the midst of what the disk does
  pause,  // a process that stands still
  cut,    // the network falls apart, in one of several shapes
  loss,   // raft's messages get lost, doubled and late
  reset,  // connections break and are made again
  slow,   // a disk that takes long to sync
  jump,   // a wall clock that jumps, forwards or back
  drift,  // a steady clock that runs fast or slow
  full,   // a disk without room
  damage, // power loss, and then a wrong byte in the log
  fail,   // an actor of a leader fails
  depose, // a leader hands over, and is cut off before it hears of that
  crowd,  // cores that others use, too: some actors run late
  stop,   // a node is told to end, and boots again
  wipe,   // a node gets a new disk, once a run
  files,  // a process has as many files open as it may
  moved,  // all machines get new addresses
  high,   // a disk over the mark from which on nothing may grow
  tail,   // a follower's newest log records are corrupt, and its leader is away
  blackout, // all lose power, and a minority may return with a wrong wall clock
  freeze,  // a follower is paused, its leader dies meanwhile, and it leads next
  misread, // a read of the store fails, by an I/O error or a wrong checksum
  narrow,  // a node's links have little bandwidth
  oneway,  // a node cannot dial the others, but they reach it
  small    // a disk reports little free space
};

struct fault {
  uint32_t number = 0; // from 1, in its plan
  fault_kind what = fault_kind::kill;
  int64_t at = 0, lasts = 0; // microseconds
  uint64_t detail = 0;       // whatever else there is to choose
};

/// The names of kinds, as on the command line.
const std::vector<std::string>& fault_names();
/// All that take part in ordinary runs.
std::set<fault_kind> all_faults();

std::vector<fault> draw_faults(uint64_t seed, const std::set<fault_kind>& kinds,
                               int64_t until_us, uint32_t how_many);
/// Begins it now, and lets the world end it.
void begin(world& in, const fault& what);
std::string text_of(const fault& what, uint32_t nodes);

} // namespace queen::sim
