// The closed set of errors and the result type that carries them.

#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

namespace queen {

enum class errc : uint8_t {
#define ERROR(name, http, retry_after, meaning) name,
#include "config/errors.def"
#undef ERROR
};

/// What went wrong, plus the one detail a person needs: which queue, which
/// limit, which file and offset.
struct error {
  errc code;
  std::string detail;
};

std::string_view to_string(errc code) noexcept;
/// Back again; an unknown name is `internal`.
errc errc_named(std::string_view name) noexcept;
std::string_view meaning(errc code) noexcept;
/// docs/errors.md.
std::string errors_page();

/// A value, or the reason why there is none. Unlike std::expected, it throws if
/// `*` finds no value, and an `error` converts to it.
template <class T>
class [[nodiscard]] result {
public:
  result(T value) : state_(std::in_place_index<0>, std::move(value)) {}
  result(error reason) : state_(std::in_place_index<1>, std::move(reason)) {}

  explicit operator bool() const noexcept { return state_.index() == 0; }
  const T& operator*() const& { return std::get<0>(state_); }
  T& operator*() & { return std::get<0>(state_); }
  T&& operator*() && { return std::get<0>(std::move(state_)); }
  const T* operator->() const { return &std::get<0>(state_); }
  T* operator->() { return &std::get<0>(state_); }
  const error& reason() const { return std::get<1>(state_); }

private:
  std::variant<T, error> state_;
};

/// Success carries nothing.
template <>
class [[nodiscard]] result<void> {
public:
  result() = default;
  result(error reason) : failed_(true), reason_(std::move(reason)) {}

  explicit operator bool() const noexcept { return !failed_; }
  void operator*() const noexcept {}
  const error& reason() const { return reason_; }

private:
  bool failed_ = false;
  error reason_{};
};

} // namespace queen

/// Evaluates to the value of a `result`, or returns its error from the
/// enclosing function: `auto file = TRY(disk.open(path));`. This is a statement
/// expression, which GCC and Clang support; it cannot be used in a coroutine.
#define TRY(...)                                                               \
  ({                                                                           \
    auto try_result = (__VA_ARGS__);                                           \
    if (!try_result)                                                           \
      return try_result.reason();                                              \
    *std::move(try_result);                                                    \
  })
