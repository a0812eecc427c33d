// Redis Streams with a consumer group. A queue is one stream, which is the
// fastest way there; its messages have no order by entity then.

#include "bench/others/others.hpp"

#include <charconv>
#include <stdexcept>

namespace queen::bench {

namespace {

/// Behind the reply that begins at `at`; npos: it is not all there. Errors
/// throw.
size_t end_of_reply(std::string_view all, size_t at) {
  auto line = all.find("\r\n", at);
  if (line == all.npos)
    return all.npos;
  auto next = line + 2;
  int64_t count = 0;
  std::from_chars(all.data() + at + 1, all.data() + line, count);
  switch (all[at]) {
  case '-':
    throw std::runtime_error(std::string{all.substr(at, line - at)});
  case '$':
    next += count < 0 ? 0 : static_cast<size_t>(count) + 2;
    return next > all.size() ? all.npos : next;
  case '*':
    for (; count > 0 && next != all.npos; --count)
      next = next < all.size() ? end_of_reply(all, next) : all.npos;
    return next;
  default:
    return next;
  }
}

size_t end_of_replies(std::string_view all, size_t replies) {
  size_t at = 0;
  for (; replies > 0 && at != all.npos; --replies)
    at = at < all.size() ? end_of_reply(all, at) : all.npos;
  return at;
}

void append_word(std::string& out, std::string_view word) {
  out.append("$").append(std::to_string(word.size())).append("\r\n");
  out.append(word).append("\r\n");
}

void append_command(std::string& out,
                    std::initializer_list<std::string_view> words,
                    size_t more = 0) {
  out.append("*").append(std::to_string(words.size() + more)).append("\r\n");
  for (auto word : words)
    append_word(out, word);
}

void append_adds(std::string& out, std::string_view stream,
                 std::string_view payload, uint64_t count) {
  std::string one;
  append_command(one, {"XADD", stream, "*", "d", payload});
  for (; count > 0; --count)
    out += one;
}

/// The ids of the entries in a reply: texts like 1734690000000-0.
std::vector<std::string_view> ids_in(std::string_view reply) {
  std::vector<std::string_view> out;
  // An entry is an array of two: its id, then its fields.
  constexpr std::string_view entry = "*2\r\n$";
  for (size_t at = reply.find(entry); at != reply.npos;
       at = reply.find(entry, at + 1)) {
    auto begin = reply.find("\r\n", at + entry.size()) + 2;
    auto end = reply.find("\r\n", begin);
    auto id = reply.substr(begin, end - begin);
    if (reply.substr(end, 4) == "\r\n*2" && id.find('-') != id.npos)
      out.push_back(id);
  }
  return out;
}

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
    auto ids = ids_in(reply_);
    if (ids.size() != popped_)
      throw std::runtime_error("a pop came short");
    if (pushes > 0)
      append_command(out_, {"MULTI"});
    append_command(out_, {"XACK", queues_.in, "g"}, ids.size());
    for (auto id : ids)
      append_word(out_, id);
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
    const connection::framing all = [replies](std::string_view read) {
      return end_of_replies(read, replies);
    };
    reply_ = co_await wire_.read(all);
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
