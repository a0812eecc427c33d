// The broker under test: one node or several, started here on fresh
// directories, or one that runs.

#pragma once

#include "bench/load/connection.hpp"

#include <map>
#include <string>
#include <vector>

#include <sys/types.h>

namespace queen::bench {

class broker {
public:
  using variables = std::map<std::string, std::string>;

  /// Starts so many nodes of `binary` on free ports, with data directories
  /// below `directory`, and waits until they are ready. Errors end the process.
  broker(std::string binary, const std::string& directory, int nodes);
  /// Attaches to a running one; `pid` 0: no figures about the process.
  /// `directory` is on the disk whose syncs are counted.
  broker(target where, pid_t pid, std::string directory);
  /// Ends with SIGTERM what was started here, and removes its data.
  ~broker();
  broker(const broker&) = delete;
  broker& operator=(const broker&) = delete;

  /// The node that leads first.
  std::vector<target> where() const;
  pid_t pid() const { return nodes_.front().pid; }

  struct thread {
    std::string name;
    double seconds = 0;
  };
  struct figures { // of all nodes together
    double cpu_seconds = 0;
    std::vector<double> nodes;       // the same, of each that runs
    std::map<pid_t, thread> threads; // of the first
    uint64_t resident_bytes = 0;
    uint64_t written_bytes = 0; // to the disk
    /// Of the whole disk: what else runs on it is in here, too.
    uint64_t syncs = 0;
  };
  figures read() const;
  /// Seconds of the processors by lane of the first node's actors; of an older
  /// one none. To ask costs the node some milliseconds.
  std::map<std::string, double> lanes() const;

private:
  struct node {
    target where;
    pid_t pid = 0;
    variables environment;
  };

  void start(node& which) const;
  void wait_ready(const node& which) const;
  size_t leader() const;
  static std::map<pid_t, thread> threads_of(pid_t pid);

  std::string binary_; // empty: attached
  std::string data_;
  std::vector<node> nodes_;
};

} // namespace queen::bench
