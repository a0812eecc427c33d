// Checks of signatures and field order, for the frozen API of the previous
// release.

#pragma once

#include <cstddef>
#include <type_traits>

namespace queen::api_checks {

/// Compiles only for a member of exactly this type.
template <class Type, class Owner>
constexpr Type Owner::*field(Type Owner::*member) {
  return member;
}

template <class Owner, class Type>
constexpr bool has(std::type_identity_t<Type> Owner::*) {
  return true;
}

/// Whether these are the first fields of an aggregate, in order. Positional
/// initializers depend on that.
template <class Owner, class... Types>
bool begins_with(Types Owner::*... members) {
  union storage {
    storage() : first_byte{} {}
    ~storage() {} // NOLINT(modernize-use-equals-default): that would delete it
    char first_byte;
    Owner object;
  } probe;
  size_t end = 0;
  auto is_next = [&]<class Type>(Type Owner::*member) {
    auto* address = reinterpret_cast<char*>(&(probe.object.*member));
    auto offset = static_cast<size_t>(address - &probe.first_byte);
    bool follows = offset >= end && offset < end + alignof(Type);
    end = offset + sizeof(Type); // NOLINT(bugprone-sizeof-expression)
    return follows;
  };
  return std::is_aggregate_v<Owner> && (is_next(members) && ...);
}

template <class... Enumerators>
constexpr bool count_from_zero(Enumerators... values) {
  int expected = 0;
  return ((static_cast<int>(values) == expected++) && ...);
}

} // namespace queen::api_checks
