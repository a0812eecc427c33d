#include "net/http/api/binary.hpp"

#include "net/http/api/headers.hpp"
#include "net/http/base64.hpp"
#include "net/http/json/json_text.hpp"

#include <algorithm>
#include <span>

namespace queen::net {

namespace {

using buffer = std::shared_ptr<const std::string>;

constexpr uint8_t packed_whole = 1, answer_counts = 2, has_ids = 4,
                  packed_frames = 8;
constexpr uint8_t frame_headers = 8;
// Of all that a call packs, together.
constexpr uint64_t unpacked_bytes_max = 256 << 20;
// A queue, a partition and a number of messages, all of them empty.
constexpr size_t group_bytes_min = 8;
// A count that is only claimed gets room for so many.
constexpr uint32_t items_expected_max = 1024;
constexpr uint8_t uuid_version = 7;

error unreadable(std::string what) {
  return {errc::bad_body, "the binary body " + std::move(what)};
}

/// Takes bytes from the front; what is not there is nothing, and noted.
class byte_reader {
public:
  explicit byte_reader(std::string_view bytes) : left_(bytes) {}

  template <class Number>
  Number number() {
    Number out = 0;
    auto from = take(sizeof out);
    for (size_t i = from.size(); i-- > 0;)
      out = static_cast<Number>(out << 8 | static_cast<uint8_t>(from[i]));
    return out;
  }
  /// As many bytes as the number before them says.
  template <class Size>
  std::string_view text() {
    return take(number<Size>());
  }
  std::string_view take(size_t size) {
    whole_ = whole_ && size <= left_.size();
    auto out = left_.substr(0, whole_ ? size : 0);
    left_.remove_prefix(out.size());
    return out;
  }
  size_t left() const { return left_.size(); }
  bool whole() const { return whole_; }

private:
  std::string_view left_;
  bool whole_ = true;
};

class body_reader {
public:
  body_reader(const http_call& call, const limits& bounds, id_source& ids)
    : call_(call), bounds_(bounds), ids_(ids), in_(*call.body) {
    in_.take(binary_push.size());
    flags_ = in_.number<uint8_t>();
  }

  result<binary_body> push() {
    constexpr uint8_t known =
      packed_whole | answer_counts | has_ids | packed_frames;
    bool whole = flags_ & packed_whole, frames = flags_ & packed_frames;
    if (flags_ & ~known || (whole && frames))
      return unreadable("has flags that mean nothing together");
    out_.counts = flags_ & answer_counts;
    if (!whole)
      return groups(in_, call_.body, frames);
    auto size = in_.number<uint32_t>();
    auto plain = unpack(in_.take(in_.left()));
    if (!plain)
      return plain.reason();
    if ((*plain)->size() != size)
      return unreadable("is not as long as it says");
    byte_reader in{**plain};
    return groups(in, *plain, false);
  }

  result<binary_body> transaction() {
    if (flags_ & ~answer_counts)
      return unreadable("has flags that a transaction has not");
    out_.counts = flags_ & answer_counts;
    out_.head = in_.text<uint32_t>();
    return groups(in_, call_.body, true);
  }

private:
  result<buffer> unpack(std::string_view packed) {
    auto read = from_zstd(packed, unpacked_bytes_max - unpacked_);
    if (auto text = std::get_if<std::string>(&read)) {
      unpacked_ += text->size();
      return std::make_shared<const std::string>(std::move(*text));
    }
    return std::get<unpack_error>(read) == unpack_error::too_large
             ? error{errc::payload_too_large,
                     "the body has more than 256 MiB when it is unpacked"}
             : unreadable("holds something else where a zstd frame belongs");
  }

  result<binary_body> groups(byte_reader& in, const buffer& of, bool frames) {
    auto count = in.number<uint32_t>();
    if (count > in.left() / group_bytes_min)
      return unreadable("ends early");
    for (uint32_t i = 0; i < count; ++i)
      if (auto read = group(in, of, frames); !read)
        return read.reason();
    if (!in.whole())
      return unreadable("ends early");
    if (in.left() != 0)
      return unreadable("goes on behind its end");
    return std::move(out_);
  }

  result<void> group(byte_reader& in, const buffer& of, bool frames) {
    domain::push_item begun;
    begun.queue = in.text<uint16_t>();
    begun.partition = in.text<uint16_t>();
    begun.producer_sub = call_.producer_sub;
    for (auto& [what, name] : {std::pair{"queue", &begun.queue},
                               std::pair{"partition", &begun.partition}})
      if (auto wrong = path_problem(what, *name, bounds_); !wrong.empty())
        return error{errc::bad_request, wrong};
    auto count = in.number<uint32_t>();
    if (!frames)
      return items(in, of, begun, count);
    auto plain = unpack(in.text<uint32_t>());
    if (!plain)
      return plain.reason();
    byte_reader packed{**plain};
    if (auto read = items(packed, *plain, begun, count, true); !read)
      return read;
    return packed.left() == 0 ? result<void>{}
                              : unreadable("has more frames than it says");
  }

  result<void> items(byte_reader& in, const buffer& of,
                     const domain::push_item& begun, uint32_t count,
                     bool frames = false) {
    if (count > in.left() / sizeof(uint32_t))
      return unreadable("ends early");
    if (out_.pushes.empty())
      out_.pushes.reserve(std::min(count, items_expected_max));
    for (uint32_t i = 0; i < count; ++i) {
      auto& item = out_.pushes.emplace_back(begun);
      auto read = frames ? frame(in, of, item) : plain_item(in, of, item);
      if (!read)
        return read;
    }
    return {};
  }

  result<void> plain_item(byte_reader& in, const buffer& of,
                          domain::push_item& out) {
    out.message_id = ids_.next();
    if (flags_ & has_ids)
      out.transaction_id = in.text<uint16_t>();
    return payload(in.text<uint32_t>(), in.whole(), of, out);
  }

  result<void> frame(byte_reader& all, const buffer& of,
                     domain::push_item& out) {
    byte_reader in{all.text<uint32_t>()};
    auto flags = in.number<uint8_t>();
    auto id = in.take(out.message_id.bytes.size());
    std::copy(id.begin(), id.end(), out.message_id.bytes.begin());
    out.transaction_id = in.text<uint16_t>();
    if (flags & ~frame_headers)
      return unreadable("has a frame with unknown flags");
    if (in.whole() && out.message_id.bytes[6] >> 4 != uuid_version)
      return unreadable("has a message id that is no UUIDv7");
    if (flags & frame_headers)
      if (auto read = headers(in.text<uint16_t>(), out); !read)
        return read;
    return payload(in.take(in.left()), all.whole() && in.whole(), of, out);
  }

  result<void> headers(std::string_view bytes, domain::push_item& out) {
    byte_reader in{bytes};
    json_writer text{bytes.size() * 2};
    text.begin_object();
    for (auto count = in.number<uint16_t>(); count > 0 && in.whole(); --count) {
      auto name = in.text<uint8_t>();
      auto value = in.text<uint16_t>();
      if (!is_utf8(name) || !is_utf8(value))
        return unreadable("has headers that are not UTF-8");
      text.name(name).text(value);
    }
    text.end_object();
    if (!in.whole() || in.left() != 0)
      return unreadable("has damaged headers");
    // By the rules for all.
    auto document =
      json_document::parse(std::make_shared<const std::string>(text.take()));
    if (auto* wrong = std::get_if<json_error>(&document))
      return unreadable("has headers that are " + std::string{wrong->what});
    auto read = read_headers(std::get<json_document>(document).root(), bounds_);
    if (!read.problem.empty())
      return error{errc::bad_request, "headers " + read.problem};
    out.headers = std::move(read.headers);
    return {};
  }

  result<void> payload(std::string_view text, bool whole, const buffer& of,
                       domain::push_item& out) {
    if (!whole)
      return unreadable("ends early");
    if (!is_utf8(out.transaction_id))
      return unreadable("has a transactionId that is not UTF-8");
    if (!is_json(text))
      return unreadable("has a payload that is not one JSON document");
    out.payload = {of, text};
    return {};
  }

  const http_call& call_;
  const limits& bounds_;
  id_source& ids_;
  byte_reader in_;
  uint8_t flags_ = 0;
  uint64_t unpacked_ = 0;
  binary_body out_;
};

// -- answers ------------------------------------------------------------------

class byte_writer {
public:
  explicit byte_writer(size_t expected) { out_.reserve(expected); }

  template <class Number>
  byte_writer& number(Number value) {
    for (size_t i = 0; i < sizeof value; ++i)
      out_.push_back(static_cast<char>(value >> (8 * i)));
    return *this;
  }
  template <class Size>
  byte_writer& text(std::string_view value) {
    number(static_cast<Size>(value.size()));
    return raw(value);
  }
  byte_writer& raw(std::string_view value) {
    out_.append(value);
    return *this;
  }
  std::string take() { return std::move(out_); }

private:
  std::string out_;
};

std::string_view bytes_of(const domain::uuid& id) {
  return {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()};
}

size_t frame_body_bytes(const domain::message_view& message) {
  constexpr size_t around = 1 + 16 + 2;
  return around + message.transaction_id.size() + message.payload.size();
}

size_t frames_bytes(std::span<const domain::message_view> messages) {
  size_t bytes = 0;
  for (auto& message : messages)
    bytes += sizeof(uint32_t) + frame_body_bytes(message);
  return bytes;
}

void write_frame(byte_writer& out, const domain::message_view& message) {
  out.number(static_cast<uint32_t>(frame_body_bytes(message)))
    .number(uint8_t{0})
    .raw(bytes_of(message.message_id))
    .text<uint16_t>(message.transaction_id)
    .raw(message.payload);
}

/// Messages of one append: frames with offsets and a time in common.
using message_run = std::span<const domain::message_view>;

std::vector<message_run>
runs_of(const std::vector<domain::message_view>& messages) {
  std::vector<message_run> out;
  for (size_t from = 0, at = 1; from < messages.size(); ++at) {
    bool goes_on = at < messages.size() &&
                   messages[at].offset == messages[at - 1].offset + 1 &&
                   messages[at].created_at == messages[from].created_at;
    if (goes_on)
      continue;
    out.push_back(message_run{messages}.subspan(from, at - from));
    from = at;
  }
  return out;
}

void write_claim(byte_writer& out, const domain::popped_partition& from) {
  auto first = from.messages.front().offset;
  out.number(uint64_t{from.id})
    .text<uint16_t>(from.partition)
    .number(uint64_t{first})
    .number(uint64_t{from.messages.back().offset})
    .number(uint32_t{first < from.seen_below ? from.attempt : 1});
  auto runs = runs_of(from.messages);
  out.number(static_cast<uint32_t>(runs.size()));
  for (auto& run : runs) {
    out.number(uint64_t{run.front().offset})
      .number(static_cast<uint64_t>(run.front().created_at))
      .number(static_cast<uint32_t>(run.size()))
      .number(uint8_t{0}) // not packed
      .number(static_cast<uint32_t>(frames_bytes(run)));
    for (auto& message : run)
      write_frame(out, message);
  }
}

bool fits(const domain::message_view& message) {
  return message.headers.empty() && message.producer_sub.empty() &&
         !message.trace_id && message.replay_of.empty();
}

} // namespace

bool is_binary(const http_call& call, std::string_view kind) {
  return call.body && call.body->starts_with(kind);
}

result<binary_body> read_binary_push(const http_call& call,
                                     const limits& bounds, id_source& ids) {
  return body_reader{call, bounds, ids}.push();
}

result<binary_body> read_binary_transaction(const http_call& call,
                                            const limits& bounds,
                                            id_source& ids) {
  return body_reader{call, bounds, ids}.transaction();
}

std::optional<std::string> pop_frames(const domain::pop_reply& reply,
                                      std::string_view about) {
  auto& all = reply.partitions;
  bool can = !all.empty() && !reply.filters && !reply.conflates.value_or(false);
  for (auto& from : all)
    can = can && from.queue == all.front().queue && !from.messages.empty() &&
          std::all_of(from.messages.begin(), from.messages.end(), fits);
  if (!can)
    return std::nullopt;
  size_t expected = 2 * about.size();
  for (auto& from : all)
    expected += 128 + frames_bytes(from.messages);
  byte_writer out{expected};
  out.raw("QPF1")
    .number(uint8_t{1})
    .text<uint32_t>(about)
    .text<uint16_t>(all.front().queue)
    .text<uint16_t>(reply.lease_id.nil() ? "" : to_string(reply.lease_id))
    .text<uint16_t>(reply.group)
    .number(static_cast<uint32_t>(all.size()));
  for (auto& from : all)
    write_claim(out, from);
  return out.take();
}

} // namespace queen::net
