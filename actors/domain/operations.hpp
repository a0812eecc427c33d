// The properties that `operations.def` declares for each operation, as traits.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/replies.hpp"
#include "persistence/format_level.hpp"

#include <string_view>

namespace queen::domain {

/// One row of the table. Generic code does not compile for a type without one.
template <class T>
struct operation;

#define COMMAND(type, on_the_wire, first, growth, in_the_body)                 \
  template <>                                                                  \
  struct operation<type> {                                                     \
    static constexpr std::string_view name = #type;                            \
    static constexpr uint8_t number = on_the_wire;                             \
    static constexpr format_level since = first;                               \
    static constexpr extent grows = extent::growth;                            \
  };
#define REPLY(type, on_the_wire, first)                                        \
  template <>                                                                  \
  struct operation<type> {                                                     \
    static constexpr std::string_view name = #type;                            \
    static constexpr uint8_t number = on_the_wire;                             \
    static constexpr format_level since = first;                               \
  };
#define EFFECT(type, on_the_wire, first, needs_rows, guarded_by)               \
  template <>                                                                  \
  struct operation<type> {                                                     \
    static constexpr std::string_view name = #type;                            \
    static constexpr uint8_t number = on_the_wire;                             \
    static constexpr format_level since = first;                               \
    static constexpr extent reads_written_rows = extent::needs_rows;           \
    static constexpr effect_guard guard = effect_guard::guarded_by;            \
  };
enum class extent : uint8_t { no, yes, partly };

/// Entries in flight can change the rows from which an effect was planned.
enum class effect_guard : uint8_t {
  /// A participant or the tenant group keeps conflicting entries away. The
  /// simulator does not compile without a rule that checks this.
  reservation,
  /// Apply reads the rows that it depends on, and skips what no longer holds.
  precondition,
  /// It is true whatever is stored.
  unconditional
};
#include "actors/domain/operations.def"

/// Whether the command adds data, and so is rejected when the disk is full.
/// Acks and deletes are still accepted because they free space.
bool grows(const command& value);
bool grows(const transaction& request);

template <class Command>
concept read_only_command = Command::read_only;
template <class Command>
concept group_change_command = Command::changes_group;
template <class Command>
concept repeatable_read_command = Command::repeatable_read;

/// Whether commands of this type can long-poll.
bool can_wait(const command& value);
/// How long the command long-polls; 0 if it does not.
uint32_t max_wait_ms(const command& value);
/// A copy that long-polls for `ms`. Precondition: `can_wait(value)`.
command with_wait_ms(command value, uint32_t ms);

/// The pop that the command is or includes, or null.
const pop* pop_of(const command& value);
/// The pop's reply that `value` is or includes, or null.
const pop_reply* pop_reply_of(const reply& value);
pop_reply* pop_reply_of(reply& value);

/// Whether applying the effect reads rows that earlier entries may have
/// written.
inline bool reads_written_rows(const effect& value) {
  return std::visit(
    []<class T>(const T&) {
      return operation<T>::reads_written_rows == extent::yes;
    },
    value);
}

/// The lowest format level that can represent the command or the entry.
format_level level_needed(const command& value);
format_level level_needed(const log_entry& value);

} // namespace queen::domain
