// A byte string that needs no allocation up to a given size. Keys and rows are
// built in these, because a step uses dozens and keeps none.

#pragma once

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
    if (bytes > Capacity) {
      heap_.reserve(bytes);
      append_on_heap({});
    }
  }
  [[gnu::always_inline]] void append(std::string_view bytes) {
    const auto used = size_;
    if (used + bytes.size() > Capacity)
      return append_on_heap(bytes);
    if (!bytes.empty())
      std::memcpy(inline_ + used, bytes.data(), bytes.size());
    size_ = used + bytes.size();
  }
  void push_back(char byte) {
    if (size_ < Capacity)
      inline_[size_++] = byte;
    else
      append_on_heap({&byte, 1});
  }
  void clear() {
    size_ = 0;
    heap_.clear();
  }
  /// Takes over a string without copying it.
  void adopt(std::string bytes) {
    size_ = on_heap;
    heap_ = std::move(bytes);
  }

  std::string_view view() const {
    return size_ == on_heap ? std::string_view{heap_}
                            : std::string_view{inline_, size_};
  }
  std::string str() const { return std::string{view()}; }
  /// Like `str`, but leaves the contents unspecified.
  std::string take() { return size_ == on_heap ? std::move(heap_) : str(); }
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
  static constexpr size_t on_heap = Capacity + 1;

  [[gnu::noinline]] void append_on_heap(std::string_view bytes) {
    if (size_ != on_heap)
      heap_.assign(inline_, size_);
    size_ = on_heap;
    if (bytes.size() == 1)
      heap_.push_back(bytes.front());
    else
      heap_.append(bytes);
  }

  size_t size_ = 0;
  std::string heap_;
  char inline_[Capacity];
};

} // namespace queen
