// What a machine needs of the world around it.

#pragma once

#include "actors/domain/replies.hpp"
#include "raft/types.hpp"

namespace queen::actors {
struct peer_message;
}

namespace queen::sim {

struct committed_record;

class surroundings {
public:
  virtual ~surroundings() = default;
  /// True time, in microseconds.
  virtual int64_t now_us() const = 0;
  /// `address` is where the writer takes the other to be.
  virtual void post(raft::node_id from, raft::node_id to,
                    const std::string& address, actors::peer_message what) = 0;
  /// `from` has replaced its link to `to`, so they make a new connection.
  virtual void reconnect(raft::node_id from, raft::node_id to) = 0;
  /// A store holds everything up to `index`; `digest` is of all its rows.
  virtual void applied(raft::node_id where, uint32_t group, uint64_t index,
                       uint64_t digest) = 0;
  /// A node has applied this entry.
  virtual void committed(raft::node_id where, uint32_t group,
                         const committed_record& record) = 0;
  /// Called inside a handler: runs everything else for at most this long.
  virtual void suspend_handler(int64_t us) = 0;
  /// Whether `tell` writes its line to a trace.
  virtual bool is_tracing() const = 0;
  virtual void tell(const std::string& line) = 0;
  /// Something that cannot be.
  virtual void object(raft::node_id who, const std::string& to) = 0;
  virtual void answered(uint64_t request, domain::reply what) = 0;
  /// It cannot go on. `why` is empty when that was meant to happen.
  virtual void fell(raft::node_id who, const std::string& why) = 0;
};

} // namespace queen::sim
