// The bearer token of a client: from its file, or from its function, which runs
// on a helper thread so that a hung call cannot outlast a timeout or a stop.
// Thread-safe.

#pragma once

#include "net/client/sdk/wire.hpp"

#include <mutex>
#include <thread>

namespace queen::sdk {

class token_source {
public:
  explicit token_source(const client_options& options);
  ~token_source();
  token_source(const token_source&) = delete;
  token_source& operator=(const token_source&) = delete;

  /// Empty if the client has no token. `was_rejected` reads the file again.
  /// Throws std::runtime_error if there is none by `deadline`, or when
  /// `gives_up` returns true.
  std::string get(bool was_rejected, steady::time_point deadline,
                  const std::function<bool()>& gives_up);

private:
  struct call_queue;

  std::string read_file(bool was_rejected);
  std::string call_function(steady::time_point deadline,
                            const std::function<bool()>& gives_up);

  const std::string file_;
  std::mutex file_mutex_;
  std::string file_token_;
  /// Shared with the helper threads, which a hung call keeps alive.
  std::shared_ptr<call_queue> calls_;
  std::vector<std::thread> helpers_; // guarded by the mutex of `calls_`
};

} // namespace queen::sdk
