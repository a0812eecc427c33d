// A batch that keeps its operations, for stores that carry them out themselves.

#pragma once

#include "persistence/store/store.hpp"

namespace queen::persistence {

class recorded_batch final : public write_batch {
public:
  void put(std::string_view key, std::string_view value) override {
    add(operation::kind::put, key, value);
  }
  void put_shared(std::string_view key, const shared_row& value) override {
    add(operation::kind::put, key, {}).shared = value;
    bytes_ += value.bytes.size();
  }
  void erase(std::string_view key) override {
    add(operation::kind::erase, key, {});
  }
  void erase_range(std::string_view begin, std::string_view end) override {
    if (begin < end)
      add(operation::kind::erase_range, begin, end);
  }
  void clear() override {
    operations_.clear();
    bytes_ = 0;
  }
  size_t bytes() const override { return bytes_; }
  bool empty() const override { return operations_.empty(); }

  /// For who writes the batch: the rows may be moved out before clear().
  std::vector<operation>& operations() { return operations_; }

private:
  operation& add(operation::kind type, std::string_view key,
                 std::string_view value) {
    bytes_ += key.size() + value.size();
    auto& added = operations_.emplace_back();
    added.type = type;
    added.key = key;
    added.value = value;
    return added;
  }

  std::vector<operation> operations_;
  size_t bytes_ = 0;
};

} // namespace queen::persistence
