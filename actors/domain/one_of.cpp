#include "actors/domain/one_of.hpp"

#include "actors/domain/effects.hpp"
#include "actors/domain/replies.hpp"

namespace queen::domain {

template <class Unused, class... Ts>
one_of<Unused, Ts...>::one_of() = default;
template <class Unused, class... Ts>
one_of<Unused, Ts...>::one_of(const one_of&) = default;
template <class Unused, class... Ts>
one_of<Unused, Ts...>::one_of(one_of&&) noexcept = default;
template <class Unused, class... Ts>
auto one_of<Unused, Ts...>::operator=(const one_of&) -> one_of& = default;
template <class Unused, class... Ts>
auto one_of<Unused, Ts...>::operator=(one_of&&) noexcept -> one_of& = default;
template <class Unused, class... Ts>
one_of<Unused, Ts...>::~one_of() = default;

// clang-format off
#define COMMAND(name, ...) , name
template struct one_of<void
#include "actors/domain/operations.def"
>;
#define REPLY(name, ...) , name
template struct one_of<void
#include "actors/domain/operations.def"
>;
#define EFFECT(name, ...) , name
template struct one_of<void
#include "actors/domain/operations.def"
>;
// clang-format on

} // namespace queen::domain
