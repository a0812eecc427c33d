// What people use for this work elsewhere, driven by the same generator. Each
// system has a client of a few calls; the scenarios over them stand once.

#pragma once

#include "bench/scenario.hpp"

#include <memory>

namespace queen::bench {

/// Messages are taken from `in`; a step puts its own into `out`.
struct queue_pair {
  std::string in, out, payload;
};

/// One connection to another system. What it refuses is thrown.
class other_client {
public:
  other_client(connection& wire, const queue_pair& queues)
    : wire_(wire), queues_(queues) {}
  virtual ~other_client() = default;

  /// Before all else. `creates`: the queues are not there yet.
  virtual awaitable<void> open(bool creates) = 0;
  virtual awaitable<void> push(uint64_t count) = 0;
  /// Takes so many messages, which are there.
  virtual awaitable<void> pop(uint64_t count) = 0;
  /// Acks what was taken and puts `pushes` messages into `out`: in one
  /// transaction, where the system has any.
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

// On the system that `settings::system` names.
outcome run_other_txn(const settings&, const rig&);
outcome run_other_push(const settings&, const rig&);
outcome run_other_pop_ack(const settings&, const rig&);
outcome run_other_longpoll(const settings&, const rig&);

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
