// The storage of messages between actors. They never leave the process,
// but CAF would instantiate some 200 functions for each, to serialize and print
// it. The specialization below keeps only what delivery needs.

#pragma once

#include "actors/runtime/caf_internals/version.hpp"

#include <caf/allowed_unsafe_message_type.hpp>
#include <caf/detail/tuple_vals.hpp>
#include <caf/sec.hpp>

#include <stdexcept>

namespace queen::actors {

template <class T>
concept local_message = caf::allowed_unsafe_message_type<T>::value;

/// The members of a message's content that do not depend on its type.
template <class Base>
class local_content : public Base {
public:
  using Base::copy;

  size_t size() const noexcept override { return 1; }
  std::string stringify(size_t position) const override {
    return this->type(position).second->name();
  }
  caf::error load(size_t, caf::deserializer&) override {
    return caf::sec::unknown_type;
  }
  caf::error save(size_t, caf::serializer&) const override {
    return caf::sec::unknown_type;
  }
  caf::type_erased_value_ptr copy(size_t) const override {
    throw std::logic_error{"a local message is copied only as a whole"};
  }
};

} // namespace queen::actors

template <class Base, queen::actors::local_message T>
class caf::detail::tuple_vals_impl<Base, T>
  : public queen::actors::local_content<Base> {
public:
  tuple_vals_impl(const T& value) : data_(value) {}
  tuple_vals_impl(T&& value) : data_(std::move(value)) {}

  std::tuple<T>& data() { return data_; }
  const std::tuple<T>& data() const { return data_; }
  const void* get(size_t) const noexcept override {
    return &std::get<0>(data_);
  }
  void* get_mutable(size_t) override { return &std::get<0>(data_); }
  uint32_t type_token() const noexcept override { return make_type_token<T>(); }
  rtti_pair type(size_t) const noexcept override { return {0, &typeid(T)}; }

private:
  std::tuple<T> data_;
};
