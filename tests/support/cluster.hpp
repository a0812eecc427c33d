// Several real nodes on loopback ports that make one broker.

#pragma once

#include "tests/support/broker.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/wire_cut.hpp"

#include <functional>
#include <set>
#include <vector>

namespace queen::test {

class cluster {
public:
  /// Starts all of them and waits until they are healthy. `prepare` sees each
  /// node before it starts.
  explicit cluster(int nodes, broker::environment more = {},
                   const std::string& program = broker::built_program(),
                   const std::function<void(int id, broker&)>& prepare = {});

  int size() const { return static_cast<int>(nodes_.size()); }
  /// From 1 on, as the nodes are numbered.
  broker& node(int id) { return *nodes_.at(static_cast<size_t>(id) - 1); }
  /// Who leads, as the other nodes say; 0: nobody that one of them knows.
  int leader(int except = 0);
  /// Waits for a leader that is not `except` and answers.
  int wait_for_leader(int except = 0);
  /// Transfers Raft group 0 to its preferred leader, which would otherwise take
  /// over during the test, and returns that node once all nodes name it. Every
  /// node must be running and accept requests without a token.
  int settle_leadership();
  /// Another node of the same settings, which waits to be added.
  int add_joiner();
  /// A node that is down comes back with an empty disk, and waits as well.
  void rejoin(int id);
  /// Variables with which a node is the only member.
  broker::environment standalone_environment(int id);
  std::string raft_address(int id) const;
  std::string http_address(int id) const;

  /// Sends SIGSTOP, and waits until all of its threads have stopped.
  void pause(int id);
  void resume(int id);
  /// Between the nodes; clients reach all of them whatever is cut.
  wires& network() { return wires_; }
  /// Neither hears the other.
  void partition(int a, int b);

private:
  struct ports {
    uint16_t raft, http;
  };
  broker::environment environment_of(int id);

  broker::environment more_;
  wires wires_;
  std::vector<ports> ports_;
  std::vector<std::unique_ptr<broker>> nodes_;
  std::set<int> paused_;
};

} // namespace queen::test
