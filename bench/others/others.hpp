// Clients for other brokers, driven by the same load generator. Each system
// implements a small interface, and the scenarios are shared.

#pragma once

#include "bench/scenario.hpp"

#include <memory>

namespace queen::bench {

/// Messages are consumed from `in`; a step pushes its output to `out`.
struct queue_pair {
  std::string in, out, payload;
};

/// One connection to another system. Server errors are thrown.
class other_client {
public:
  other_client(connection& wire, const queue_pair& queues)
    : wire_(wire), queues_(queues) {}
  virtual ~other_client() = default;

  /// Must be called first. With `creates`, it also creates the queues.
  virtual awaitable<void> open(bool creates) = 0;
  virtual awaitable<void> push(uint64_t count) = 0;
  /// Pops `count` messages, which must be available.
  virtual awaitable<void> pop(uint64_t count) = 0;
  /// Acks the popped messages and pushes `pushes` messages to `out`, in one
  /// transaction if the system supports them.
  virtual awaitable<void> commit(uint64_t pushes) = 0;
  /// Waits for one message, which needs no ack.
  virtual awaitable<void> wait() = 0;

protected:
  connection& wire_;
  const queue_pair& queues_;
};
using other_client_ptr = std::unique_ptr<other_client>;

other_client_ptr redis_client(connection&, const queue_pair&);
other_client_ptr postgres_client(connection&, const queue_pair&);
other_client_ptr nats_client(connection&, const queue_pair&);
other_client_ptr rabbitmq_client(connection&, const queue_pair&);

// These run against the system named by `settings::system`.
outcome run_other_txn(const settings&, const rig&);
outcome run_other_push(const settings&, const rig&);
outcome run_other_pop_ack(const settings&, const rig&);
outcome run_other_longpoll(const settings&, const rig&);
// These need Redis.
outcome run_other_steps(const settings&, const rig&);
outcome run_other_guide(const settings&, const rig&);

// -- numbers in network byte order --------------------------------------------

inline std::string big_endian(uint64_t value, size_t bytes) {
  std::string out;
  while (bytes-- > 0)
    out.push_back(static_cast<char>(value >> (8 * bytes)));
  return out;
}

inline uint64_t from_big_endian(std::string_view bytes) {
  uint64_t out = 0;
  for (unsigned char byte : bytes)
    out = out << 8 | byte;
  return out;
}

} // namespace queen::bench
