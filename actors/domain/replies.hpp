// The results of commands, as plain values. The HTTP front end renders them as
// JSON; the simulator's clients read them directly.

#pragma once

#include "actors/domain/commands.hpp"

#include <atomic>

namespace queen::domain {

/// Whether the target exists, and how many of its parts were changed.
struct count_reply {
  bool found = false;
  uint64_t count = 0;
  std::optional<seek_gaps> gaps = std::nullopt; // of a seek; absent: unknown
};
template <class Codec>
void describe(Codec& field, count_reply& x) {
  field(x.found);
  field(x.count);
  field.since(10, x.gaps);
}

/// `error` is for what prevented a result: no_leader, timeout, overloaded,
/// storage_full, retry, internal.
// clang-format off
#define REPLY(name, ...) , name
using reply = one_of<void
#include "actors/domain/operations.def"
>;
// clang-format on

/// Encodes at the lowest format level that can represent it.
std::string encode(const reply& response);
/// Views of messages refer into `bytes`. Errors: damaged, format_newer.
result<reply> decode_reply(std::shared_ptr<const std::string> bytes);

/// Receives replies. Called once per request, on any actor's thread; it must
/// not block.
class reply_port {
public:
  virtual ~reply_port() = default;
  virtual void deliver(uint64_t request, reply response) = 0;
};

/// A reference-counted promise for the reply to one request. The first reply
/// wins. If the last copy is destroyed without one, because an actor failed or
/// leadership changed, it completes with `retry`.
class reply_to {
public:
  reply_to() = default; // discards the reply
  reply_to(std::shared_ptr<reply_port> port, uint64_t request)
    : promise_(std::make_shared<promise>(std::move(port), request)) {}

  void operator()(reply response) const {
    if (promise_)
      promise_->complete(std::move(response));
  }
  explicit operator bool() const { return promise_ != nullptr; }

private:
  struct promise {
    promise(std::shared_ptr<reply_port> to, uint64_t number)
      : port(std::move(to)), request(number) {}
    ~promise() {
      if (!completed)
        complete(error{errc::retry, "the outcome is not known; send it again"});
    }
    promise(const promise&) = delete;
    promise& operator=(const promise&) = delete;

    void complete(reply&& response) {
      if (!completed.exchange(true))
        port->deliver(request, std::move(response));
    }

    const std::shared_ptr<reply_port> port;
    const uint64_t request;
    std::atomic<bool> completed{false};
  };
  std::shared_ptr<promise> promise_;
};

} // namespace queen::domain
