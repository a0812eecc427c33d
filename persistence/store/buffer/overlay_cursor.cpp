#include "persistence/store/buffer/overlay_cursor.hpp"

#include "persistence/store/read_cancellation.hpp"

namespace queen::persistence {

namespace {

/// Both sources stand at the current key or beyond it, in the direction of
/// travel.
class overlay_cursor final : public cursor {
public:
  overlay_cursor(std::unique_ptr<cursor> stored, row_overlay changes)
    : stored_(std::move(stored)), changes_(std::move(changes)) {}

  void seek(std::string_view key) override {
    forward_ = true;
    change_ = changes_.lower_bound(key);
    stored_->seek(key);
    settle();
  }
  void seek_for_prev(std::string_view key) override {
    forward_ = false;
    change_ = changes_.upper_bound(key);
    step_change();
    stored_->seek_for_prev(key);
    settle();
  }
  void next() override {
    if (!forward_)
      seek(std::string{key()});
    step();
  }
  void prev() override {
    if (forward_)
      seek_for_prev(std::string{key()});
    step();
  }
  bool valid() const override {
    read_cancellation::check();
    return changed_ || stored_->valid();
  }
  std::string_view key() const override {
    return changed_ ? std::string_view{change_->first} : stored_->key();
  }
  std::string_view value() const override {
    return changed_ ? changed_->bytes : stored_->value();
  }

private:
  void step() {
    changed_ ? step_change() : step_stored();
    settle();
  }
  void step_stored() { forward_ ? stored_->next() : stored_->prev(); }
  void step_change() {
    if (forward_)
      ++change_;
    else
      change_ =
        change_ == changes_.begin() ? changes_.end() : std::prev(change_);
  }

  /// Selects the nearer source, and passes over hidden and erased rows.
  void settle() {
    for (changed_ = nullptr; change_ != changes_.end(); step_change()) {
      const auto& [changed_key, row] = *change_;
      if (stored_->valid()) {
        const auto order = stored_->key().compare(changed_key);
        if (order == 0)
          step_stored();
        else if ((order < 0) == forward_)
          return;
      }
      if (row) {
        changed_ = &*row;
        return;
      }
    }
  }

  const std::unique_ptr<cursor> stored_;
  const row_overlay changes_;
  row_overlay::const_iterator change_ = changes_.end(); // past either end
  const shared_row* changed_ = nullptr; // null: the current row is stored
  bool forward_ = true;
};

} // namespace

std::unique_ptr<cursor> with_overlay(std::unique_ptr<cursor> stored,
                                     row_overlay changes) {
  if (changes.empty())
    return stored;
  return std::make_unique<overlay_cursor>(std::move(stored),
                                          std::move(changes));
}

} // namespace queen::persistence
