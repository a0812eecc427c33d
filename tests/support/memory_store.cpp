#include "tests/support/memory_store.hpp"

#include "config/ensure.hpp"
#include "persistence/store/recorded_batch.hpp"

#include <iterator>
#include <utility>

#include <xxhash.h>

namespace queen::persistence {

namespace {

using rows = memory_volume::rows;

void apply(recorded_batch& batch, rows& target) {
  for (const auto& each : batch.operations()) {
    switch (each.type) {
    case row_change::kind::put:
      target.insert_or_assign(std::string{each.key}, each.value);
      break;
    case row_change::kind::erase:
      target.erase(std::string{each.key});
      break;
    case row_change::kind::erase_range:
      target.erase(target.lower_bound(each.key),
                   target.lower_bound(each.value));
      break;
    }
  }
}

class memory_cursor final : public cursor {
public:
  /// `guard` is the store's: it orders the end of this share before the
  /// store's next look at who else has one.
  memory_cursor(std::mutex& guard, std::shared_ptr<const rows> of,
                std::string_view lower, std::string_view upper)
    : guard_(guard), rows_(std::move(of)), lower_(lower),
      begin_(rows_->lower_bound(lower)),
      end_(upper.empty() ? rows_->end() : rows_->lower_bound(upper)),
      at_(end_) {
    if (!upper.empty() && upper <= lower)
      begin_ = at_ = end_;
  }
  ~memory_cursor() override {
    const std::lock_guard lock{guard_};
    rows_.reset();
  }
  memory_cursor(const memory_cursor&) = delete;
  memory_cursor& operator=(const memory_cursor&) = delete;

  void seek(std::string_view key) override {
    at_ = key <= lower_ ? begin_ : rows_->lower_bound(key);
    if (past_end(at_))
      at_ = end_;
  }
  void seek_for_prev(std::string_view key) override {
    auto after = key < lower_ ? begin_ : rows_->upper_bound(key);
    if (past_end(after))
      after = end_;
    at_ = after == begin_ ? end_ : std::prev(after);
  }
  void next() override { ++at_; }
  void prev() override { at_ = at_ == begin_ ? end_ : std::prev(at_); }
  bool valid() const override { return at_ != end_; }
  std::string_view key() const override { return at_->first; }
  std::string_view value() const override { return at_->second; }

private:
  bool past_end(rows::const_iterator position) const {
    return position == rows_->end() ||
           (end_ != rows_->end() && position->first >= end_->first);
  }

  std::mutex& guard_;
  std::shared_ptr<const rows> rows_;
  const std::string lower_;
  rows::const_iterator begin_; // the first visible row
  rows::const_iterator end_;   // one past the last; stands for "not valid"
  rows::const_iterator at_;
};

// A copy is its checksum, then each row as length, key, length, value; numbers
// have 8 bytes, little-endian.
constexpr const char* copy_file = "rows";
constexpr size_t number_bytes = 8;

void put_number(std::string& out, uint64_t value) {
  for (size_t i = 0; i < number_bytes; ++i)
    out.push_back(static_cast<char>(value >> (8 * i)));
}

/// The number at the front, which goes; past the end it is more than any.
uint64_t take_number(std::string_view& in) {
  if (in.size() < number_bytes)
    return UINT64_MAX;
  uint64_t value = 0;
  for (size_t i = 0; i < number_bytes; ++i)
    value |= uint64_t{static_cast<uint8_t>(in[i])} << (8 * i);
  in.remove_prefix(number_bytes);
  return value;
}

std::string encode(const rows& all) {
  std::string body;
  for (const auto& [key, value] : all) {
    put_number(body, key.size());
    body += key;
    put_number(body, value.size());
    body += value;
  }
  std::string out;
  put_number(out, XXH3_64bits(body.data(), body.size()));
  return out + body;
}

std::optional<rows> decode(std::string_view in) {
  const auto checksum = take_number(in);
  if (checksum != XXH3_64bits(in.data(), in.size()))
    return std::nullopt;
  auto text = [&in]() -> std::optional<std::string> {
    const auto size = take_number(in);
    if (size > in.size())
      return std::nullopt;
    std::string out{in.substr(0, size)};
    in.remove_prefix(size);
    return out;
  };
  rows all;
  while (!in.empty()) {
    auto key = text();
    auto value = text();
    if (!key || !value)
      return std::nullopt;
    all.emplace_hint(all.end(), std::move(*key), std::move(*value));
  }
  return all;
}

} // namespace

// -- the volume ---------------------------------------------------------------

std::shared_ptr<const rows>
memory_volume::durable(const std::string& directory) const {
  const std::lock_guard lock{guard_};
  const auto found = directories_.find(directory);
  return found == directories_.end() ? nullptr : found->second;
}

void memory_volume::replace(const std::string& directory,
                            std::shared_ptr<const rows> with) {
  const std::lock_guard lock{guard_};
  directories_.insert_or_assign(directory, std::move(with));
}

result<void> memory_volume::write_copy(const std::string& directory,
                                       const rows& all) {
  ENSURE(copies_);
  if (auto made = copies_->make_directory(directory); !made)
    return made;
  const auto names = copies_->list(directory);
  if (!names)
    return names.reason();
  if (!names->empty())
    return error{errc::io_failed, directory + ": exists"};
  return replace_file(*copies_, directory, copy_file, encode(all));
}

result<std::optional<rows>>
memory_volume::read_copy(const std::string& directory) const {
  if (!copies_)
    return std::optional<rows>{};
  const auto bytes = read_file(*copies_, directory, copy_file);
  if (!bytes)
    return bytes.reason();
  if (!*bytes)
    return std::optional<rows>{};
  auto all = decode(**bytes);
  if (!all)
    return error{errc::damaged, directory + "/" + copy_file +
                                  " at byte 0: the copy fails its checksum"};
  return all;
}

result<void> memory_volume::remove_copy(const std::string& directory) {
  ENSURE(copies_);
  return copies_->remove_directory(directory);
}

// -- the store ----------------------------------------------------------------

memory_store::memory_store(std::shared_ptr<memory_volume> volume,
                           std::string directory)
  : volume_(std::move(volume)), directory_(std::move(directory)) {
  load();
}

memory_store::memory_store(std::shared_ptr<memory_volume> volume,
                           std::string directory, rows with)
  : volume_(std::move(volume)), directory_(std::move(directory)),
    rows_(std::make_shared<rows>(std::move(with))), frozen_(false) {}

void memory_store::load() {
  const auto durable = volume_->durable(directory_);
  rows_ = durable ? std::make_shared<rows>(*durable) : std::make_shared<rows>();
  frozen_ = false;
  unflushed_bytes_ = 0;
}

memory_store::rows& memory_store::own_rows() {
  if (frozen_ || rows_.use_count() > 1) {
    rows_ = std::make_shared<rows>(*rows_);
    frozen_ = false;
  }
  return *rows_;
}

std::unique_ptr<write_batch> memory_store::new_batch() const {
  return std::make_unique<recorded_batch>();
}

result<void> memory_store::write(write_batch& batch) {
  // Every batch comes from new_batch(), so the kind is known.
  auto& ours = static_cast<recorded_batch&>(batch);
  const std::lock_guard lock{guard_};
  apply(ours, own_rows());
  unflushed_bytes_ += ours.bytes();
  ours.clear();
  return {};
}

std::optional<std::string> memory_store::get(std::string_view key) const {
  const std::lock_guard lock{guard_};
  const auto found = rows_->find(key);
  if (found == rows_->end())
    return std::optional<std::string>{};
  return std::optional{found->second};
}

std::unique_ptr<cursor> memory_store::scan(std::string_view lower,
                                           std::string_view upper) const {
  const std::lock_guard lock{guard_};
  return std::make_unique<memory_cursor>(guard_, rows_, lower, upper);
}

result<void> memory_store::flush() {
  const std::lock_guard lock{guard_};
  volume_->replace(directory_, rows_);
  frozen_ = true;
  unflushed_bytes_ = 0;
  return {};
}

result<void> memory_store::verify() {
  return {};
}

result<void> memory_store::checkpoint(const std::string& directory) {
  const std::lock_guard lock{guard_};
  return volume_->write_copy(directory, *rows_);
}

result<void> memory_store::replace_by(const std::string& directory) {
  auto copy = volume_->read_copy(directory);
  if (!copy)
    return copy.reason();
  if (!*copy)
    return error{errc::io_failed, directory + ": no copy of a store is there"};
  {
    const std::lock_guard lock{guard_};
    rows_ = std::make_shared<rows>(std::move(**copy));
    volume_->replace(directory_, rows_);
    frozen_ = true;
    unflushed_bytes_ = 0;
  }
  return volume_->remove_copy(directory);
}

store::sizes memory_store::size() const {
  const std::lock_guard lock{guard_};
  uint64_t bytes = 0;
  for (const auto& [key, value] : *rows_)
    bytes += key.size() + value.size();
  return {unflushed_bytes_, bytes};
}

void memory_store::crash() {
  const std::lock_guard lock{guard_};
  load();
}

result<std::unique_ptr<store>>
open_memory_store(std::shared_ptr<memory_volume> volume,
                  const std::string& directory) {
  auto copy = volume->read_copy(directory);
  if (!copy)
    return copy.reason();
  if (*copy)
    return std::unique_ptr<store>{std::make_unique<memory_store>(
      std::move(volume), directory, std::move(**copy))};
  return std::unique_ptr<store>{
    std::make_unique<memory_store>(std::move(volume), directory)};
}

} // namespace queen::persistence
