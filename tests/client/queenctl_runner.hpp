// Runs queenctl as a child process with its own environment, on pipes or a
// pseudo-terminal.

#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <sys/types.h>

namespace queen::test {

struct run_result {
  int code = -1; // exit status, or 128 + the terminating signal
  std::string out;
  std::string err;
};

class queenctl_runner {
public:
  /// Sets $QUEEN_SERVER to `server`, and $HOME to a temporary directory.
  explicit queenctl_runner(std::string server);
  explicit queenctl_runner(uint16_t port);
  ~queenctl_runner();
  queenctl_runner(const queenctl_runner&) = delete;
  queenctl_runner& operator=(const queenctl_runner&) = delete;

  std::map<std::string, std::string> environment;
  const std::string& home() const { return home_; }

  run_result operator()(const std::vector<std::string>& arguments,
                        const std::string& input = "") const;
  /// Runs on a pseudo-terminal and captures all output in `out`. Types `keys`
  /// once `prompt` has been printed.
  run_result on_terminal(const std::vector<std::string>& arguments,
                         const std::string& prompt = "",
                         const std::string& keys = "") const;
  /// Runs a shell script with `queenctl` in $PATH.
  run_result shell(const std::string& commands,
                   const std::string& shell = "bash") const;

private:
  pid_t spawn(const std::vector<std::string>& arguments, int in, int out,
              int err) const;
  std::string home_;
};

} // namespace queen::test
