#include "net/api/messages/binary.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/request_structures.hpp"
#include "config/json/json_text.hpp"
#include "net/api/messages/headers.hpp"
#include "net/http/zstd.hpp"

#include <algorithm>
#include <span>

namespace queen::net {

namespace {

using buffer = std::shared_ptr<const std::string>;

constexpr uint8_t flag_compressed_body = 1, flag_counts = 2, flag_ids = 4,
                  flag_compressed_frames = 8;
constexpr uint8_t frame_headers = 8;
// The limit for all compressed data of one request below `request_limits`.
constexpr uint64_t former_decompressed_bytes_max = 256 << 20;
// The smallest group: an empty queue name, an empty partition name and a
// message count.
constexpr size_t group_bytes_min = 8;
// The count comes from the client, so memory is reserved for at most this many
// items.
constexpr uint32_t items_expected_max = 1024;
constexpr uint8_t uuid_version = 7;

error bad_binary_body(std::string detail) {
  return {errc::bad_body, "the binary body " + std::move(detail)};
}

/// Consumes bytes from the front. Reading past the end yields empty values and
/// clears ok().
class byte_reader {
public:
  explicit byte_reader(std::string_view bytes) : rest_(bytes) {}

  template <class Number>
  Number number() {
    Number out = 0;
    auto bytes = take(sizeof out);
    for (size_t i = bytes.size(); i-- > 0;)
      out = static_cast<Number>(out << 8 | static_cast<uint8_t>(bytes[i]));
    return out;
  }
  /// Reads a length-prefixed string.
  template <class Size>
  std::string_view text() {
    return take(number<Size>());
  }
  std::string_view take(size_t size) {
    ok_ = ok_ && size <= rest_.size();
    auto out = rest_.substr(0, ok_ ? size : 0);
    rest_.remove_prefix(out.size());
    return out;
  }
  size_t remaining() const { return rest_.size(); }
  bool ok() const { return ok_; }

private:
  std::string_view rest_;
  bool ok_ = true;
};

class body_reader {
public:
  body_reader(const request_context& request, const limits& bounds,
              id_source& ids)
    : request_(request), bounds_(bounds), ids_(ids), in_(*request.body) {
    in_.take(binary_push.size());
    flags_ = in_.number<uint8_t>();
  }

  result<binary_body> push() {
    constexpr uint8_t known_flags =
      flag_compressed_body | flag_counts | flag_ids | flag_compressed_frames;
    bool compressed_body = flags_ & flag_compressed_body,
         frames = flags_ & flag_compressed_frames;
    if (flags_ & ~known_flags || (compressed_body && frames))
      return bad_binary_body("has an invalid combination of flags");
    out_.counts = flags_ & flag_counts;
    if (!compressed_body)
      return groups(in_, request_.body, frames);
    auto size = in_.number<uint32_t>();
    auto decompressed = decompress(in_.take(in_.remaining()));
    if (!decompressed)
      return decompressed.reason();
    if ((*decompressed)->size() != size)
      return bad_binary_body("does not match its declared size");
    byte_reader in{**decompressed};
    return groups(in, *decompressed, false);
  }

  result<binary_body> transaction() {
    if (flags_ & ~flag_counts)
      return bad_binary_body("has flags that are invalid for a transaction");
    out_.counts = flags_ & flag_counts;
    out_.head = in_.text<uint32_t>();
    return groups(in_, request_.body, true);
  }

private:
  result<buffer> decompress(std::string_view compressed) {
    const uint64_t bytes_max = request_.level < feature::request_limits
                                 ? former_decompressed_bytes_max
                                 : bounds_.body_bytes_max;
    auto read = from_zstd(compressed, bytes_max - request_.size.decoded_bytes);
    if (auto text = std::get_if<std::string>(&read)) {
      TRY(count_decoded_bytes(request_, bounds_, text->size()));
      return std::make_shared<const std::string>(std::move(*text));
    }
    return std::get<decompress_error>(read) == decompress_error::too_large
             ? error{errc::payload_too_large, "the body exceeds " +
                                                std::to_string(bytes_max) +
                                                " bytes after decompression"}
             : bad_binary_body("has an invalid zstd frame");
  }

  result<binary_body> groups(byte_reader& in, const buffer& owner,
                             bool frames) {
    auto count = in.number<uint32_t>();
    if (count > in.remaining() / group_bytes_min)
      return bad_binary_body("is truncated");
    for (uint32_t i = 0; i < count; ++i)
      if (auto read = group(in, owner, frames); !read)
        return read.reason();
    if (!in.ok())
      return bad_binary_body("is truncated");
    if (in.remaining() != 0)
      return bad_binary_body("has trailing bytes");
    return std::move(out_);
  }

  result<void> group(byte_reader& in, const buffer& owner, bool frames) {
    domain::push_item prototype;
    prototype.queue = in.text<uint16_t>();
    prototype.partition = in.text<uint16_t>();
    prototype.producer_sub = request_.producer_sub;
    for (auto& [kind, name] : {std::pair{"queue", &prototype.queue},
                               std::pair{"partition", &prototype.partition}})
      if (auto failure = path_name_problem(kind, *name, bounds_);
          !failure.empty())
        return error{errc::bad_request, failure};
    auto count = in.number<uint32_t>();
    if (!frames)
      return items(in, owner, prototype, count);
    auto decompressed = decompress(in.text<uint32_t>());
    if (!decompressed)
      return decompressed.reason();
    byte_reader frame_reader{**decompressed};
    if (auto read = items(frame_reader, *decompressed, prototype, count, true);
        !read)
      return read;
    return frame_reader.remaining() == 0
             ? result<void>{}
             : bad_binary_body("has more frames than it declares");
  }

  result<void> items(byte_reader& in, const buffer& owner,
                     const domain::push_item& prototype, uint32_t count,
                     bool frames = false) {
    if (count > in.remaining() / sizeof(uint32_t))
      return bad_binary_body("is truncated");
    TRY(count_items(request_, count));
    if (out_.pushes.empty())
      out_.pushes.reserve(std::min(count, items_expected_max));
    for (uint32_t i = 0; i < count; ++i) {
      auto& item = out_.pushes.emplace_back(prototype);
      auto read = frames ? frame(in, owner, item) : plain_item(in, owner, item);
      if (!read)
        return read;
    }
    return {};
  }

  result<void> plain_item(byte_reader& in, const buffer& owner,
                          domain::push_item& out) {
    out.message_id = ids_.next();
    if (flags_ & flag_ids)
      out.transaction_id = in.text<uint16_t>();
    return payload(in.text<uint32_t>(), in.ok(), owner, out);
  }

  result<void> frame(byte_reader& outer, const buffer& owner,
                     domain::push_item& out) {
    byte_reader in{outer.text<uint32_t>()};
    auto flags = in.number<uint8_t>();
    auto id = in.take(out.message_id.bytes.size());
    std::copy(id.begin(), id.end(), out.message_id.bytes.begin());
    out.transaction_id = in.text<uint16_t>();
    if (flags & ~frame_headers)
      return bad_binary_body("has a frame with unknown flags");
    if (in.ok() && out.message_id.bytes[6] >> 4 != uuid_version)
      return bad_binary_body("has a message id that is not a UUIDv7");
    if (flags & frame_headers)
      if (auto read = headers(in.text<uint16_t>(), out); !read)
        return read;
    return payload(in.take(in.remaining()), outer.ok() && in.ok(), owner, out);
  }

  result<void> headers(std::string_view bytes, domain::push_item& out) {
    byte_reader in{bytes};
    json_writer text{bytes.size() * 2};
    text.begin_object();
    for (auto count = in.number<uint16_t>(); count > 0 && in.ok(); --count) {
      auto name = in.text<uint8_t>();
      auto value = in.text<uint16_t>();
      if (!is_utf8(name) || !is_utf8(value))
        return bad_binary_body("has headers that are not UTF-8");
      text.name(name).text(value);
    }
    text.end_object();
    if (!in.ok() || in.remaining() != 0)
      return bad_binary_body("has malformed headers");
    // Apply the same validation as for JSON bodies.
    auto document =
      json_document::parse(std::make_shared<const std::string>(text.take()),
                           domain::is_request_structure);
    if (auto* failure = std::get_if<json_error>(&document))
      return bad_binary_body("has headers that are " +
                             std::string{failure->message});
    auto read = read_headers(std::get<json_document>(document).root(), bounds_);
    if (!read.problem.empty())
      return error{errc::bad_request, "headers " + read.problem};
    out.headers = std::move(read.headers);
    return {};
  }

  result<void> payload(std::string_view text, bool complete,
                       const buffer& owner, domain::push_item& out) {
    if (!complete)
      return bad_binary_body("is truncated");
    if (!is_utf8(out.transaction_id))
      return bad_binary_body("has a transactionId that is not UTF-8");
    if (!is_json(text))
      return bad_binary_body("has a payload that is not one JSON document");
    out.payload = {owner, text};
    return {};
  }

  const request_context& request_;
  const limits& bounds_;
  id_source& ids_;
  byte_reader in_;
  uint8_t flags_ = 0;
  binary_body out_;
};

// -- responses ----------------------------------------------------------------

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
  constexpr size_t fixed_bytes = 1 + 16 + 2;
  return fixed_bytes + message.transaction_id.size() + message.payload.size();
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

/// The messages of one append: consecutive offsets and the same timestamp.
using message_run = std::span<const domain::message_view>;

std::vector<message_run>
runs_of(const std::vector<domain::message_view>& messages) {
  std::vector<message_run> out;
  for (size_t start = 0, end = 1; start < messages.size(); ++end) {
    bool contiguous = end < messages.size() &&
                      messages[end].offset == messages[end - 1].offset + 1 &&
                      messages[end].created_at == messages[start].created_at;
    if (contiguous)
      continue;
    out.push_back(message_run{messages}.subspan(start, end - start));
    start = end;
  }
  return out;
}

void write_claim(byte_writer& out, const domain::popped_partition& partition) {
  auto first = partition.messages.front().offset;
  out.number(uint64_t{partition.id})
    .text<uint16_t>(partition.partition)
    .number(uint64_t{first})
    .number(uint64_t{partition.messages.back().offset})
    .number(uint32_t{first < partition.seen_below ? partition.attempt : 1});
  auto runs = runs_of(partition.messages);
  out.number(static_cast<uint32_t>(runs.size()));
  for (auto& run : runs) {
    out.number(uint64_t{run.front().offset})
      .number(static_cast<uint64_t>(run.front().created_at))
      .number(static_cast<uint32_t>(run.size()))
      .number(uint8_t{0}) // not compressed
      .number(static_cast<uint32_t>(frames_bytes(run)));
    for (auto& message : run)
      write_frame(out, message);
  }
}

bool fits_in_frame(const domain::message_view& message) {
  return message.headers.empty() && message.producer_sub.empty() &&
         !message.trace_id && message.replay_of.empty();
}

} // namespace

bool is_binary(const request_context& request, std::string_view magic) {
  return request.body && request.body->starts_with(magic);
}

result<binary_body> read_binary_push(const request_context& request,
                                     const limits& bounds, id_source& ids) {
  return body_reader{request, bounds, ids}.push();
}

result<binary_body> read_binary_transaction(const request_context& request,
                                            const limits& bounds,
                                            id_source& ids) {
  return body_reader{request, bounds, ids}.transaction();
}

std::optional<std::string> encode_pop_frames(const domain::pop_reply& reply,
                                             std::string_view metadata) {
  auto& partitions = reply.partitions;
  bool encodable =
    !partitions.empty() && !reply.filters && !reply.conflates.value_or(false);
  for (auto& partition : partitions)
    encodable = encodable && partition.queue == partitions.front().queue &&
                !partition.messages.empty() &&
                std::all_of(partition.messages.begin(),
                            partition.messages.end(), fits_in_frame);
  if (!encodable)
    return std::nullopt;
  size_t expected = 2 * metadata.size();
  for (auto& partition : partitions)
    expected += 128 + frames_bytes(partition.messages);
  byte_writer out{expected};
  out.raw("QPF1")
    .number(uint8_t{1})
    .text<uint32_t>(metadata)
    .text<uint16_t>(partitions.front().queue)
    .text<uint16_t>(reply.lease_id.nil() ? "" : to_string(reply.lease_id))
    .text<uint16_t>(reply.group)
    .number(static_cast<uint32_t>(partitions.size()));
  for (auto& partition : partitions)
    write_claim(out, partition);
  return out.take();
}

} // namespace queen::net
