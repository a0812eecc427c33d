// A byte string that needs no allocation up to a given size. Keys and rows are
// built in these, because a step uses dozens and keeps none.

#pragma once

#include <algorithm>
#include <cstring>
#include <string>
#include <string_view>

namespace queen {

template <size_t Capacity>
class inline_bytes {
public:
  // NOLINTNEXTLINE(modernize-use-equals-default): that would zero the buffer
  inline_bytes() {}
  inline_bytes(const inline_bytes& other) { append(other.view()); }
  inline_bytes& operator=(const inline_bytes& other) {
    if (this != &other) {
      clear();
      append(other.view());
    }
    return *this;
  }

  void reserve(size_t bytes) {
    if (bytes > capacity_) {
      heap_.reserve(bytes);
      append_on_heap({});
    }
  }
  [[gnu::always_inline]] void append(std::string_view bytes) {
    const auto used = size_;
    if (used + bytes.size() > capacity_)
      return append_on_heap(bytes);
    if (!bytes.empty())
      std::memcpy(data_ + used, bytes.data(), bytes.size());
    size_ = used + bytes.size();
  }
  void push_back(char byte) {
    if (size_ < capacity_)
      data_[size_++] = byte;
    else
      append_on_heap({&byte, 1});
  }
  void clear() {
    data_ = inline_;
    size_ = 0;
    capacity_ = Capacity;
  }
  /// Takes over a string without copying it.
  void adopt(std::string bytes) {
    heap_ = std::move(bytes);
    data_ = heap_.data();
    size_ = capacity_ = heap_.size();
  }

  std::string_view view() const { return {data_, size_}; }
  std::string str() const { return std::string{view()}; }
  /// Like `str`, but leaves the contents unspecified.
  std::string take() {
    if (data_ == inline_)
      return str();
    heap_.resize(size_);
    clear();
    return std::move(heap_);
  }
  operator std::string_view() const { return view(); }
  operator std::string() const { return str(); }

  friend bool operator==(const inline_bytes& a, const inline_bytes& b) {
    return a.view() == b.view();
  }
  friend auto operator<=>(const inline_bytes& a, const inline_bytes& b) {
    return a.view() <=> b.view();
  }
  friend bool operator==(const inline_bytes& a, std::string_view b) {
    return a.view() == b;
  }
  friend auto operator<=>(const inline_bytes& a, std::string_view b) {
    return a.view() <=> b;
  }

private:
  /// Leaves room for the next small appends. The room is limited, because a
  /// string zeroes it.
  [[gnu::noinline]] void append_on_heap(std::string_view bytes) {
    if (data_ == inline_)
      heap_.assign(inline_, size_);
    else
      heap_.resize(size_);
    heap_.append(bytes);
    size_ = heap_.size();
    capacity_ = std::min(heap_.capacity(), size_ + Capacity);
    heap_.resize(capacity_);
    data_ = heap_.data();
  }

  char* data_ = inline_; // or the bytes of `heap_`
  size_t size_ = 0, capacity_ = Capacity;
  std::string heap_;
  char inline_[Capacity];
};

} // namespace queen
