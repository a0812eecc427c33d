#include "net/peer/frames.hpp"

#include "config/ensure.hpp"

#include <algorithm>

namespace queen::net {

// A larger body grows as it arrives. Growing copies it and delays keep-alives,
// so this covers the largest entry of the default settings.
static constexpr size_t reserved_bytes_max = 128 << 20;

void write_frame_head(std::string& frame, frame_kind kind) {
  size_t body = frame.size() - frame_head_bytes;
  ENSURE(frame.size() >= frame_head_bytes && body <= UINT32_MAX);
  for (size_t i = 0; i < 4; ++i)
    frame[i] = static_cast<char>(body >> (8 * i));
  frame[4] = static_cast<char>(kind);
}

std::string frame_of(frame_kind kind, std::string_view body) {
  std::string out(frame_head_bytes, '\0');
  out += body;
  write_frame_head(out, kind);
  return out;
}

bool frame_reader::take_head(std::string_view& bytes) {
  while (head_bytes_ < frame_head_bytes && !bytes.empty()) {
    head_[head_bytes_++] = static_cast<uint8_t>(bytes.front());
    bytes.remove_prefix(1);
  }
  if (head_bytes_ < frame_head_bytes)
    return false;
  body_bytes_ = 0;
  for (size_t i = 0; i < 4; ++i)
    body_bytes_ |= size_t{head_[i]} << (8 * i);
  broken_ = body_bytes_ > limit_ || head_[4] < uint8_t(frame_kind::hello) ||
            head_[4] > uint8_t(frame_kind::peer_message);
  return !broken_;
}

std::optional<frame_reader::frame> frame_reader::take(std::string_view& bytes) {
  if (broken_)
    return std::nullopt;
  if (head_bytes_ < frame_head_bytes) {
    if (!take_head(bytes))
      return std::nullopt;
    body_.reserve(std::min(body_bytes_, reserved_bytes_max));
  }
  auto more = std::min(bytes.size(), body_bytes_ - body_.size());
  body_.append(bytes.substr(0, more));
  bytes.remove_prefix(more);
  if (body_.size() < body_bytes_)
    return std::nullopt;
  head_bytes_ = 0;
  frame whole{static_cast<frame_kind>(head_[4]), std::move(body_)};
  body_ = {};
  return whole;
}

} // namespace queen::net
