// Redis Streams with a consumer group. A queue is a single stream, which is the
// fastest layout but gives no per-entity ordering.

#include "bench/others/others.hpp"
#include "bench/others/resp.hpp"

#include <stdexcept>

namespace queen::bench {

namespace {

using resp::append_adds;
using resp::append_command;

class redis final : public other_client {
public:
  using other_client::other_client;

  awaitable<void> open(bool creates) override {
    if (creates)
      append_command(out_,
                     {"XGROUP", "CREATE", queues_.in, "g", "0", "MKSTREAM"});
    else
      append_command(out_, {"PING"});
    return exchange(1);
  }

  awaitable<void> push(uint64_t count) override {
    append_adds(out_, queues_.in, queues_.payload, count);
    return exchange(count);
  }

  awaitable<void> pop(uint64_t count) override {
    popped_ = count;
    append_command(out_, {"XREADGROUP", "GROUP", "g", "c", "COUNT",
                          std::to_string(count), "STREAMS", queues_.in, ">"});
    return exchange(1);
  }

  awaitable<void> commit(uint64_t pushes) override {
    auto ids = resp::entry_ids(reply_);
    if (ids.size() != popped_)
      throw std::runtime_error("a pop returned fewer messages than requested");
    if (pushes > 0)
      append_command(out_, {"MULTI"});
    append_command(out_, {"XACK", queues_.in, "g"}, ids.size());
    for (auto id : ids)
      resp::append_word(out_, id);
    if (pushes == 0)
      return exchange(1);
    append_adds(out_, queues_.out, queues_.payload, pushes);
    append_command(out_, {"EXEC"});
    return exchange(pushes + 3);
  }

  awaitable<void> wait() override {
    append_command(out_,
                   {"XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "BLOCK",
                    "60000", "NOACK", "STREAMS", queues_.in, ">"});
    return exchange(1);
  }

private:
  awaitable<void> exchange(size_t replies) {
    co_await wire_.write(out_);
    out_.clear();
    reply_ = co_await resp::read_replies(wire_, replies);
  }

  std::string out_;
  std::string_view reply_; // the last one
  uint64_t popped_ = 0;
};

} // namespace

other_client_ptr redis_client(connection& wire, const queue_pair& queues) {
  return std::make_unique<redis>(wire, queues);
}

} // namespace queen::bench
