// Several transactions and a pop in one request.

#pragma once

#include "actors/domain/resources/pop.hpp"
#include "actors/domain/resources/transaction.hpp"
#include "config/error.hpp"

#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace queen::domain {

struct step {
  transaction body;
  /// If not empty, validation found a name that is too long: the step aborts
  /// with this message, and `rejected_index` is the operation's position.
  std::string rejection;
  uint32_t rejected_index = 0;
};
template <class Codec>
void describe(Codec& field, step& x) {
  field(x.body);
  field(x.rejection);
  field(x.rejected_index);
}

/// Transactions that are decided in order, each with its own result, and a pop
/// that follows them. All of them share a disk sync.
struct commit_steps {
  uuid tenant;
  std::vector<step> steps;
  std::optional<pop> next; // by queue; never waits
  /// The disk of the node that received the request is full.
  bool storage_full = false;

  const pop* pop_part() const { return next ? &*next : nullptr; }
};
template <class Codec>
void describe(Codec& field, commit_steps& x) {
  field(x.tenant);
  field(x.steps);
  field(x.next);
  field(x.storage_full);
}

/// The reply to a part of a command, or the error that prevented it.
template <class Reply>
using or_error = std::variant<error, Reply>;

struct steps_reply {
  /// One per step. Errors: idempotency_key_reused, storage_full, retry.
  std::vector<or_error<transaction_reply>> results;
  std::optional<or_error<pop_reply>> next; // absent if there was no pop
};
template <class Codec>
void describe(Codec& field, steps_reply& x) {
  field(x.results);
  field(x.next);
}

} // namespace queen::domain
