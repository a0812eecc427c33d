#include "actors/admission/request_room.hpp"

#include <algorithm>

namespace queen::actors {

request_room::share& request_room::share::operator=(share&& other) noexcept {
  if (this != &other) {
    release();
    of_ = std::move(other.of_);
    bytes_ = std::exchange(other.bytes_, 0);
    at_ = other.at_;
  }
  return *this;
}

void request_room::share::release() {
  auto room = std::exchange(of_, nullptr);
  if (!room)
    return;
  std::lock_guard lock{room->mutex_};
  room->bytes_[static_cast<size_t>(at_)] -= std::exchange(bytes_, 0);
  if (!room->tell_.empty() && std::exchange(room->missed_, false))
    for (auto& [whom, tell] : room->tell_)
      tell();
}

bool request_room::answers_wait() const {
  std::lock_guard lock{mutex_};
  return bytes(stage::unread) >= most_ || bytes(stage::deferred) >= most_;
}

bool request_room::responses_pressed() const {
  const std::lock_guard lock{mutex_};
  return bytes(stage::unread) >= most_ || bytes(stage::deferred) > 0;
}

bool request_room::reserve_response(const std::shared_ptr<request_room>& room,
                                    share& of, uint64_t bytes) {
  if (bytes <= small_response_bytes)
    return true;
  const std::lock_guard lock{room->mutex_};
  const auto own = of.at_ == stage::unread ? of.bytes_ : 0;
  const auto others = room->bytes(stage::unread) - own;
  const auto limit = room->most_ / 4 * 3;
  if (bytes > own && others > limit / 4 && others + bytes > limit)
    return false;
  room->move(room, of, stage::unread, bytes);
  return true;
}

void request_room::defer_response(const std::shared_ptr<request_room>& room,
                                  share& of, uint64_t bytes) {
  const std::lock_guard lock{room->mutex_};
  room->move(room, of, stage::deferred, std::max<uint64_t>(bytes, 1));
}

uint64_t request_room::used() const {
  std::lock_guard lock{mutex_};
  return bytes(stage::arriving) + bytes(stage::entered);
}

void request_room::on_room(const void* whom, std::function<void()> tell) {
  std::lock_guard lock{mutex_};
  if (tell)
    tell_[whom] = std::move(tell);
  else
    tell_.erase(whom);
}

void request_room::move(const std::shared_ptr<request_room>& self, share& of,
                        stage to, uint64_t bytes) {
  bytes_[static_cast<size_t>(of.at_)] -= of.bytes_;
  bytes_[static_cast<size_t>(to)] += bytes;
  of.of_ = self;
  of.bytes_ = bytes;
  of.at_ = to;
}

bool request_room::arrive(const std::shared_ptr<request_room>& room, share& of,
                          uint64_t bytes) {
  std::lock_guard lock{room->mutex_};
  auto others = room->bytes(stage::arriving) - of.bytes_;
  if (others > 0 && others + bytes > room->arriving_max()) {
    room->missed_ = true;
    return false;
  }
  room->move(room, of, stage::arriving, bytes);
  return true;
}

bool request_room::enter(const std::shared_ptr<request_room>& room, share& of,
                         uint64_t bytes) {
  std::lock_guard lock{room->mutex_};
  auto arriving = room->bytes(stage::arriving) - of.bytes_;
  auto entered = room->bytes(stage::entered);
  auto taken = entered + std::min(arriving, room->arriving_max());
  if (entered > 0 && taken + bytes > room->most_) {
    room->missed_ = true;
    return false;
  }
  room->move(room, of, stage::entered, bytes);
  return true;
}

void request_room::shrink(share& of, uint64_t bytes) {
  if (of.bytes_ <= bytes)
    return;
  const auto room = of.of_;
  const std::lock_guard lock{room->mutex_};
  room->move(room, of, of.at_, bytes);
  if (std::exchange(room->missed_, false))
    for (auto& [whom, tell] : room->tell_)
      tell();
}

void request_room::keep(const std::shared_ptr<request_room>& room, share& of,
                        uint64_t bytes) {
  std::lock_guard lock{room->mutex_};
  room->move(room, of, stage::unread, bytes);
}

} // namespace queen::actors
