// How many bytes of clients may be in memory at once: requests, from the moment
// in which a body begins to arrive until its call is answered, and apart from
// them answers that wait for their readers. Bodies that still arrive never take
// all of the room, so that slow clients hold up nobody whose request is
// complete. Pure; any
// thread.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

namespace queen::actors {

class request_room {
  enum class stage : uint8_t { arriving, entered, unread, deferred };

public:
  /// What one request or answer takes. It gives that back when it ends.
  class share {
  public:
    share() = default;
    share(share&& other) noexcept { *this = std::move(other); }
    share& operator=(share&& other) noexcept;
    ~share() { release(); }

    uint64_t bytes() const { return bytes_; }
    void release();

  private:
    friend class request_room;
    std::shared_ptr<request_room> of_;
    uint64_t bytes_ = 0;
    stage at_ = stage::arriving;
  };

  explicit request_room(uint64_t bytes_max) : most_(bytes_max) {}

  /// For `bytes` in all of a body that still arrives. False: there is no room
  /// at the moment, and `of` has what it had. One body always finds room.
  static bool arrive(const std::shared_ptr<request_room>& room, share& of,
                     uint64_t bytes);
  /// The same for a request that is complete.
  static bool enter(const std::shared_ptr<request_room>& room, share& of,
                    uint64_t bytes);
  /// So much of an answer has not left yet. It is there already, so it always
  /// finds room; but see `answers_wait`.
  static void keep(const std::shared_ptr<request_room>& room, share& of,
                   uint64_t bytes);

  /// Lowers the share to `bytes`, if it is larger.
  static void shrink(share& of, uint64_t bytes);

  /// Responses up to this size need no reservation.
  static constexpr uint64_t small_response_bytes = 64 << 10;
  /// Reserves memory for a response that is about to be built. Reservations
  /// leave a quarter of the budget to small responses, but a nearly empty
  /// budget admits any size. False: `of` is unchanged.
  static bool reserve_response(const std::shared_ptr<request_room>& room,
                               share& of, uint64_t bytes);
  /// A response waits for its reservation and holds `bytes` meanwhile.
  static void defer_response(const std::shared_ptr<request_room>& room,
                             share& of, uint64_t bytes);
  /// Responses wait for memory, so slow readers should be disconnected.
  bool responses_pressed() const;

  /// Clients read so slowly that no further answers should be made.
  bool answers_wait() const;
  uint64_t used() const;

  /// `tell` is called when something was given back after somebody had found no
  /// room. It must not take any at once. An empty one ends that for `whom`.
  void on_room(const void* whom, std::function<void()> tell);

private:
  uint64_t bytes(stage at) const { return bytes_[static_cast<size_t>(at)]; }
  uint64_t arriving_max() const { return most_ / 4 * 3; }
  /// With `mutex_`, as all of these.
  void move(const std::shared_ptr<request_room>& self, share& of, stage to,
            uint64_t bytes);

  const uint64_t most_;
  mutable std::mutex mutex_;
  uint64_t bytes_[4] = {}; // by stage
  bool missed_ = false;
  std::map<const void*, std::function<void()>> tell_;
};

} // namespace queen::actors
