// The bearer token of a client, from its file or its function. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/wire.hpp"

#include <mutex>
#include <thread>

namespace queen::sdk {

/// Where the token function runs.
enum class token_thread : uint8_t {
  caller, // for client calls, whose token may be thread-local
  helper  // for workers, so that a hung call cannot outlast a timeout or a stop
};

class token_source {
public:
  explicit token_source(const client_options& options);
  ~token_source();
  token_source(const token_source&) = delete;
  token_source& operator=(const token_source&) = delete;

  /// Empty if the client has no token. `was_rejected` reads the file again.
  /// Throws if there is none. A helper is awaited until `deadline`, or until
  /// `gives_up` returns true.
  std::string get(token_thread thread, bool was_rejected,
                  steady::time_point deadline,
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
