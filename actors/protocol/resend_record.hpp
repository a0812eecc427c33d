// The stored reply of an administrative write that a node may resend to the
// next leader. It is a dedup mark, written in the same log entry as the work.

#pragma once

#include "actors/protocol/group_context.hpp"

namespace queen::actors {

/// Thread-safe. It records nothing if the id is nil.
class resend_record {
public:
  /// A `partial` reply is completed by the command's handler.
  enum class stage : uint8_t { partial, complete };
  /// How far a write of several entries has come.
  struct progress {
    uint64_t count = 0;
    std::string position;
  };

  resend_record(context_ptr context, const request& received);

  /// For the `kv` of a transaction, which writes it only with other effects.
  void add_to(std::vector<domain::kv_op>& operations, stage reached,
              const domain::reply& reply) const;
  void add_to(std::vector<domain::effect>& effects,
              const domain::reply& complete_reply) const;
  /// What an earlier execution of the request has recorded.
  std::optional<domain::reply> find(stage reached) const;

  /// Progress takes the place of a partial reply.
  void add_progress(std::vector<domain::kv_op>& operations,
                    const progress& reached) const;
  void add_progress(std::vector<domain::effect>& effects,
                    const progress& reached) const;
  std::optional<progress> find_progress() const;

  /// The request id of one of its transactions. Nil if nothing is recorded.
  domain::uuid part_id(std::string_view name) const;

private:
  void add_effects(std::vector<domain::effect>& effects,
                   const std::vector<domain::kv_op>& marks) const;

  context_ptr context_;
  domain::uuid tenant_, id_;
};

} // namespace queen::actors
