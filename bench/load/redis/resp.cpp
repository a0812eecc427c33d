#include "bench/load/redis/resp.hpp"

#include <charconv>
#include <stdexcept>

namespace queen::bench::resp {

namespace {

/// The offset after the reply that starts at `position`, or npos if it is
/// incomplete. Throws for an error reply.
size_t end_of_reply(std::string_view buffer, size_t position) {
  auto line = buffer.find("\r\n", position);
  if (line == buffer.npos)
    return buffer.npos;
  auto next = line + 2;
  int64_t count = 0;
  std::from_chars(buffer.data() + position + 1, buffer.data() + line, count);
  switch (buffer[position]) {
  case '-':
    throw std::runtime_error(
      std::string{buffer.substr(position, line - position)});
  case '$':
    next += count < 0 ? 0 : static_cast<size_t>(count) + 2;
    return next > buffer.size() ? buffer.npos : next;
  case '*':
    for (; count > 0 && next != buffer.npos; --count)
      next = next < buffer.size() ? end_of_reply(buffer, next) : buffer.npos;
    return next;
  default:
    return next;
  }
}

size_t end_of_replies(std::string_view buffer, size_t replies) {
  size_t position = 0;
  for (; replies > 0 && position != buffer.npos; --replies)
    position =
      position < buffer.size() ? end_of_reply(buffer, position) : buffer.npos;
  return position;
}

} // namespace

void append_word(std::string& out, std::string_view word) {
  out.append("$").append(std::to_string(word.size())).append("\r\n");
  out.append(word).append("\r\n");
}

void append_command(std::string& out,
                    std::initializer_list<std::string_view> words,
                    size_t extra_words) {
  out.append("*")
    .append(std::to_string(words.size() + extra_words))
    .append("\r\n");
  for (auto word : words)
    append_word(out, word);
}

void append_adds(std::string& out, std::string_view stream,
                 std::string_view payload, uint64_t count) {
  std::string command;
  append_command(command, {"XADD", stream, "*", "d", payload});
  for (; count > 0; --count)
    out += command;
}

awaitable<std::string_view> read_replies(connection& link, size_t count) {
  return link.read([count](std::string_view received) {
    return end_of_replies(received, count);
  });
}

std::vector<std::string_view> entry_ids(std::string_view reply) {
  std::vector<std::string_view> out;
  // An entry is an array of two: its id, then its fields.
  constexpr std::string_view entry = "*2\r\n$";
  for (size_t position = reply.find(entry); position != reply.npos;
       position = reply.find(entry, position + 1)) {
    auto begin = reply.find("\r\n", position + entry.size()) + 2;
    auto end = reply.find("\r\n", begin);
    auto id = reply.substr(begin, end - begin);
    // The stream's name and an entry's fields also begin arrays of two.
    if (id.find_first_not_of("0123456789-") == id.npos)
      out.push_back(id);
  }
  return out;
}

} // namespace queen::bench::resp
