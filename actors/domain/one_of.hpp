// A variant of the rows of operations.def. Copying, moving and destroying a
// variant of n types instantiates about n * n functions, so these members are
// compiled once, in one_of.cpp.

#pragma once

#include <variant>

namespace queen::domain {

/// The rows expand with a leading comma, hence the unused first parameter.
template <class Unused, class... Operations>
struct one_of : std::variant<Operations...> {
  using plain = std::variant<Operations...>;
  using plain::plain;

  one_of();
  one_of(const one_of& other);
  one_of(one_of&& other) noexcept;
  one_of& operator=(const one_of& other);
  one_of& operator=(one_of&& other) noexcept;
  ~one_of();
};

} // namespace queen::domain

template <class Unused, class... Operations>
struct std::variant_size<queen::domain::one_of<Unused, Operations...>>
  : std::variant_size<std::variant<Operations...>> {};
