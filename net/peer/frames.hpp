// What a connection between two nodes carries:
//
//   bytes of the body (4, little-endian)  kind (1)  body
//
// The reader believes a length only up to its limit, and takes what comes in
// any pieces.

#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen::net {

enum class frame_kind : uint8_t {
  hello = 1, // both sides' first; handshake.hpp
  proof = 2, // both sides' second
  alive = 3, // nothing else was to say; what the body holds may be ignored
  peer_message = 4 // actors/replication/peer/peer_message_codec.hpp
};

inline constexpr size_t frame_head_bytes = 5;

/// Fills the first `frame_head_bytes` of `frame`; the body is the rest of it.
void write_frame_head(std::string& frame, frame_kind kind);
std::string frame_of(frame_kind kind, std::string_view body);

class frame_reader {
public:
  struct frame {
    frame_kind kind;
    std::string body;
  };

  explicit frame_reader(size_t body_bytes_max) : limit_(body_bytes_max) {}
  void set_limit(size_t body_bytes_max) { limit_ = body_bytes_max; }

  /// Takes bytes off the front until a frame is whole or none are left.
  std::optional<frame> take(std::string_view& bytes);
  /// What came is no frame, or is one over the limit; no more is taken.
  bool broken() const { return broken_; }
  /// How much of an incomplete frame's body has arrived.
  size_t partial_bytes() const { return body_.size(); }

private:
  bool take_head(std::string_view& bytes);

  size_t limit_;
  std::array<uint8_t, frame_head_bytes> head_{};
  size_t head_bytes_ = 0; // read so far
  size_t body_bytes_ = 0; // that the head announces
  std::string body_;
  bool broken_ = false;
};

} // namespace queen::net
