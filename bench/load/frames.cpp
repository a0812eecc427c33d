#include "bench/load/frames.hpp"

#include <stdexcept>

namespace queen::bench {

namespace {

constexpr size_t id_bytes = 16;

template <class Number>
void put(std::string& out, Number value) {
  for (size_t i = 0; i < sizeof value; ++i)
    out.push_back(static_cast<char>(value >> (8 * i)));
}

template <class Size>
void put_text(std::string& out, std::string_view text) {
  put(out, static_cast<Size>(text.size()));
  out.append(text);
}

/// Appends a unique UUIDv7.
void put_id(std::string& out) {
  static const auto start_time = static_cast<uint64_t>(
    std::chrono::system_clock::now().time_since_epoch().count());
  static uint64_t last = 0;
  std::string id(id_bytes, '\0');
  auto number = ++last;
  for (size_t i = 0; i < sizeof number; ++i) {
    id[i < 6 ? i : i + 1] = static_cast<char>(start_time >> (8 * i));
    id[id_bytes - 1 - i] = static_cast<char>(number >> (8 * i));
  }
  id[6] = '\x70';
  id[8] = '\x80';
  out.append(id);
}

/// Appends a zstd frame of raw blocks, as sent by a client that skips
/// compression.
void put_zstd(std::string& out, std::string_view plain) {
  constexpr uint32_t magic = 0xFD2FB528;
  constexpr uint8_t sized_single_segment = 0xA0; // with four bytes of size
  constexpr size_t block_max = 128 << 10;
  put(out, magic);
  put(out, sized_single_segment);
  put(out, static_cast<uint32_t>(plain.size()));
  do {
    auto block = plain.substr(0, block_max);
    plain.remove_prefix(block.size());
    auto head = static_cast<uint32_t>(block.size() << 3 | plain.empty());
    for (size_t i = 0; i < 3; ++i)
      out.push_back(static_cast<char>(head >> (8 * i)));
    out.append(block);
  } while (!plain.empty());
}

void put_group(std::string& out, std::string_view queue,
               std::string_view partition, std::string_view payload,
               uint64_t count) {
  static std::string frames, compressed;
  frames.clear();
  compressed.clear();
  for (uint64_t i = 0; i < count; ++i) {
    constexpr size_t before_payload = 1 + id_bytes + sizeof(uint16_t);
    put(frames, static_cast<uint32_t>(before_payload + payload.size()));
    put(frames, uint8_t{0});
    put_id(frames);
    put(frames, uint16_t{0}); // its transactionId is the message's id
    frames.append(payload);
  }
  put_zstd(compressed, frames);
  put_text<uint16_t>(out, queue);
  put_text<uint16_t>(out, partition);
  put(out, static_cast<uint32_t>(count));
  put_text<uint32_t>(out, compressed);
}

class frame_reader {
public:
  explicit frame_reader(std::string_view bytes) : remaining_(bytes) {}
  template <class Number>
  Number number() {
    Number out = 0;
    auto bytes = take(sizeof out);
    for (size_t i = bytes.size(); i-- > 0;)
      out = static_cast<Number>(out << 8 | static_cast<uint8_t>(bytes[i]));
    return out;
  }
  std::string_view take(size_t size) {
    if (size > remaining_.size())
      throw std::runtime_error("truncated frames in the response");
    auto out = remaining_.substr(0, size);
    remaining_.remove_prefix(size);
    return out;
  }

private:
  std::string_view remaining_;
};

} // namespace

void write_frames_push(std::string& body, std::string_view queue,
                       std::string_view partition, std::string_view payload,
                       uint64_t count) {
  constexpr uint8_t counts_of_frames = 2 | 8;
  body.assign("QPB1");
  put(body, counts_of_frames);
  put(body, uint32_t{1});
  put_group(body, queue, partition, payload, count);
}

void write_frames_step(std::string& body, std::string_view head,
                       std::string_view queue, std::string_view partition,
                       std::string_view payload, uint64_t count) {
  constexpr uint8_t counts = 2;
  body.assign("QTB1");
  put(body, counts);
  put_text<uint32_t>(body, head);
  put(body, uint32_t{1});
  put_group(body, queue, partition, payload, count);
}

popped read_frames(std::string_view body) {
  static std::string partition;
  popped out;
  frame_reader reader{body};
  reader.take(sizeof "QPF1");
  reader.take(reader.number<uint32_t>());
  reader.take(reader.number<uint16_t>()); // queue
  out.lease_id = reader.take(reader.number<uint16_t>());
  reader.take(reader.number<uint16_t>()); // group
  if (reader.number<uint32_t>() != 1)
    throw std::runtime_error(
      "expected exactly one partition in the pop response");
  partition = std::to_string(reader.number<uint64_t>());
  out.partition_id = partition;
  reader.take(reader.number<uint16_t>());
  reader.take(2 * sizeof(uint64_t) + sizeof(uint32_t));
  for (auto records = reader.number<uint32_t>(); records > 0; --records) {
    reader.take(2 * sizeof(uint64_t));
    auto count = reader.number<uint32_t>();
    reader.take(1);
    frame_reader record{reader.take(reader.number<uint32_t>())};
    for (; count > 0; --count) {
      frame_reader frame{record.take(record.number<uint32_t>())};
      frame.take(1 + id_bytes);
      out.transaction_ids.push_back(frame.take(frame.number<uint16_t>()));
    }
  }
  return out;
}

} // namespace queen::bench
