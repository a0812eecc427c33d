// A codec (see field_codec.hpp) that writes nothing. It walks the same field
// lists to find the format level that a value requires.

#pragma once

#include "actors/domain/operations.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace queen::domain {

/// A vector, or a small one.
template <class T>
concept field_list = requires(T list) {
  list.emplace_back();
};

/// Finds the lowest format level that can represent a value.
class level_finder {
public:
  format_level required_level() const { return required_; }
  void require(format_level level) { required_ = std::max(required_, level); }

  // -- what `describe` calls --------------------------------------------------

  format_level level() const { return newest_level; }
  template <class T>
  void operator()(const T& value) {
    if constexpr (std::is_class_v<T> && !is_text<T>)
      describe(*this, const_cast<T&>(value));
  }
  template <class T>
  void operator()(const std::optional<T>& value) {
    if (value)
      (*this)(*value);
  }
  template <field_list List>
  void operator()(const List& list) {
    using T = typename List::value_type;
    if constexpr (std::is_class_v<T> && !is_text<T>)
      for (const auto& value : list)
        (*this)(value);
  }
  template <class T>
  void since(format_level first, const T& value) {
    if (is_default(value))
      return;
    require(first);
    (*this)(value); // its own fields may be of a later level
  }
  template <class T>
  void since(format_level first, const T& value, const T& default_value) {
    if (value != default_value)
      require(first);
  }
  template <class... Ts>
  void alternative(const std::variant<Ts...>& value) {
    std::visit(
      [this]<class T>(const T& alternative_value) {
        require(operation<T>::since);
        (*this)(alternative_value);
      },
      value);
  }
  /// A nested value with its own format level does not raise the enclosing one.
  template <class T, class Fields>
  void leveled(const T&, Fields fields) {
    if (std::exchange(outermost_, false))
      fields();
  }
  template <class Fields>
  bool readable(Fields fields) {
    fields();
    return true;
  }
  template <class T>
  void pointed(const std::shared_ptr<const T>& value) {
    if (value)
      (*this)(*value);
  }
  void version(uint8_t) {}
  template <class Enum>
  void choice(Enum, Enum, Enum = Enum{}) {}
  void view(std::string_view, const std::shared_ptr<const void>&) {}

private:
  template <class T>
  static constexpr bool is_text =
    std::is_same_v<T, std::string> || std::is_same_v<T, slice> ||
    std::is_same_v<T, uuid>;

  template <class T>
  static bool is_default(const T& value) {
    if constexpr (std::is_same_v<T, slice>)
      return value.view.empty();
    else if constexpr (requires { value.empty(); })
      return value.empty();
    else
      return value == T{};
  }

  format_level required_ = first_level;
  bool outermost_ = true;
};

template <class T>
format_level level_needed(const T& value) {
  level_finder finder;
  finder(value);
  return finder.required_level();
}

} // namespace queen::domain
