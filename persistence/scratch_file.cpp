#include "persistence/scratch_file.hpp"

#include <xxhash.h>

#include <bit>

namespace queen::persistence {

namespace {

// Room that was given back fits what is a little smaller, too: a quarter of a
// power of two is the step, and so the most that stays unused.
uint64_t with_reserve(uint64_t size) {
  const auto step = std::bit_floor(size) / 4;
  return step < 2 ? size : (size + step - 1) / step * step;
}

} // namespace

/// With `guard_` held.
static constexpr size_t page_bytes = 1024;

static uint32_t page_checksum(std::string_view bytes, size_t from) {
  const auto page = bytes.substr(from, page_bytes);
  return static_cast<uint32_t>(XXH3_64bits(page.data(), page.size()));
}

bool scratch_file::ready() {
  if (file_)
    return true;
  auto made = disk_.create(path_);
  if (!made || !disk_.remove(path_))
    return false;
  file_ = std::move(*made);
  return true;
}

std::unique_ptr<scratch_file::room> scratch_file::put(std::string_view bytes) {
  const auto size = with_reserve(bytes.size());
  uint64_t position = 0;
  {
    const std::lock_guard lock{guard_};
    if (!ready())
      return nullptr;
    auto& same_size = free_[size];
    if (same_size.empty()) {
      position = end_;
      end_ += size;
    } else {
      position = same_size.back();
      same_size.pop_back();
    }
  }
  auto taken = std::make_unique<room>(shared_from_this(), position, size);
  taken->used_ = bytes.size();
  for (size_t at = 0; at < bytes.size(); at += page_bytes)
    taken->checksums_.push_back(page_checksum(bytes, at));
  return file_->write_at(position, bytes) ? std::move(taken) : nullptr;
}

void scratch_file::free(uint64_t position, uint64_t size) {
  const std::lock_guard lock{guard_};
  free_[size].push_back(position);
}

result<void> scratch_file::room::read(uint64_t at, std::span<char> into) const {
  const auto end = at + into.size();
  const auto first = at / page_bytes * page_bytes;
  const auto last =
    std::min(used_, (end + page_bytes - 1) / page_bytes * page_bytes);
  std::string pages(end <= used_ ? last - first : 0, '\0');
  auto got = of_->file_->read_at(position_ + first, pages);
  if (!got)
    return got.reason();
  if (end > used_ || *got != pages.size())
    return error{errc::io_failed, "read " + of_->path_ + ": it ends too early"};
  for (size_t page = 0; page < pages.size(); page += page_bytes)
    if (page_checksum(pages, page) != checksums_[(first + page) / page_bytes])
      return error{errc::damaged, of_->path_ + ": checksum mismatch at byte " +
                                    std::to_string(position_ + first + page)};
  pages.copy(into.data(), into.size(), at - first);
  return {};
}

} // namespace queen::persistence
