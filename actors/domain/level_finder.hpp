// The third codec of field_codec.hpp, which includes it: it writes nothing, and
// finds by the same lists of fields which format level a value needs.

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

/// Finds the lowest level that can say a value: neither bytes nor a copy.
class level_finder {
public:
  format_level found() const { return found_; }
  void need(format_level level) { found_ = std::max(found_, level); }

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
  template <class T>
  void operator()(const std::vector<T>& list) {
    if constexpr (std::is_class_v<T> && !is_text<T>)
      for (const auto& value : list)
        (*this)(value);
  }
  template <class T>
  void since(format_level first, const T& value) {
    if (is_default(value))
      return;
    need(first);
    (*this)(value); // its own fields may be of a later level
  }
  template <class T>
  void since(format_level first, const T& value, const T& standard) {
    if (value != standard)
      need(first);
  }
  template <class... Ts>
  void alternative(const std::variant<Ts...>& value) {
    std::visit(
      [this]<class T>(const T& x) {
        need(operation<T>::since);
        (*this)(x);
      },
      value);
  }
  /// What has a level of its own asks for none around it.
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

  format_level found_ = first_level;
  bool outermost_ = true;
};

template <class T>
format_level level_needed(const T& value) {
  level_finder finder;
  finder(value);
  return finder.found();
}

} // namespace queen::domain
