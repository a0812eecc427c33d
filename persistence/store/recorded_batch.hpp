// A batch that keeps its operations, for stores that carry them out themselves.

#pragma once

#include "persistence/store/row_change.hpp"
#include "persistence/store/store.hpp"

namespace queen::persistence {

class recorded_batch final : public write_batch {
public:
  void put(std::string_view key, std::string_view value) override {
    add({kind::put, key, value});
  }
  void put_shared(std::string_view key, const shared_row& value) override {
    add({kind::put, key, value.bytes, value.owner});
  }
  void erase(std::string_view key) override { add({kind::erase, key}); }
  void erase_range(std::string_view begin, std::string_view end) override {
    if (begin < end)
      add({kind::erase_range, begin, end});
  }
  void clear() override {
    operations_.clear();
    arena_.clear();
    bytes_ = 0;
  }
  size_t bytes() const override { return bytes_; }
  bool empty() const override { return operations_.empty(); }

  /// Valid until clear(). The store may move them out.
  std::vector<row_change>& operations() { return operations_; }

private:
  using kind = row_change::kind;

  void add(row_change change) {
    bytes_ += change.key.size() + change.value.size();
    change.key = arena_.copy(change.key);
    if (!change.owner)
      change.value = arena_.copy(change.value);
    operations_.push_back(std::move(change));
  }

  byte_arena arena_;
  std::vector<row_change> operations_;
  size_t bytes_ = 0;
};

} // namespace queen::persistence
