#include "persistence/archive/log_file.hpp"

#include "config/ensure.hpp"
#include "persistence/log/record.hpp"
#include "persistence/sha256.hpp"

#include <fmt/format.h>
#include <zstd.h>

#include <array>
#include <bit>
#include <charconv>
#include <cstring>

namespace queen::persistence {

namespace {

static_assert(std::endian::native == std::endian::little);

constexpr std::string_view qlog_magic = "QLOG";
constexpr uint64_t qlog_version = 2;
constexpr size_t qlog_body_bytes_max = record_payload_bytes_max + (64U << 20);

struct qlog_writer {
  std::string bytes;

  void number(uint64_t value) {
    bytes.append(reinterpret_cast<const char*>(&value), sizeof value);
  }
  void text(std::string_view value) {
    number(value.size());
    bytes += value;
  }
  void position(const archive_position& value) {
    number(value.index);
    number(value.term);
    number(static_cast<uint64_t>(value.stamp));
  }
};

struct qlog_reader {
  std::string_view rest;
  bool good = true;

  std::string_view take(uint64_t size) {
    good = good && size <= rest.size();
    const auto taken = rest.substr(0, good ? size : 0);
    rest.remove_prefix(taken.size());
    return taken;
  }
  uint64_t number(uint64_t max = INT64_MAX) {
    uint64_t value = 0;
    if (const auto bytes = take(sizeof value); good)
      std::memcpy(&value, bytes.data(), sizeof value);
    good = good && value <= max;
    return good ? value : 0;
  }
  int64_t clock_offset() {
    constexpr int64_t limit_us = INT64_MAX / 4;
    const auto value = static_cast<int64_t>(number(UINT64_MAX));
    good = good && value > -limit_us && value < limit_us;
    return value;
  }
  std::string_view text() { return take(number()); }
  archive_position position() {
    return {number(), number(), static_cast<int64_t>(number())};
  }
};

std::string qlog_digest(std::string_view bytes) {
  sha256 digest;
  digest.add(bytes);
  return digest.take();
}

/// Streams through small buffers, because faulting in fresh memory for a whole
/// file costs more than compressing it.
void compress_qlog_entries(const std::vector<archived_entry>& entries,
                           std::string& out) {
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)>
    context{ZSTD_createCCtx(), &ZSTD_freeCCtx};
  ENSURE(context && !ZSTD_isError(ZSTD_initCStream(context.get(), 1)));
  std::array<char, 16 << 10> buffer{};
  const auto compress = [&](std::string_view bytes, ZSTD_EndDirective mode) {
    ZSTD_inBuffer input{bytes.data(), bytes.size(), 0};
    size_t unflushed = 0;
    do {
      ZSTD_outBuffer output{buffer.data(), buffer.size(), 0};
      unflushed = ZSTD_compressStream2(context.get(), &output, &input, mode);
      ENSURE(!ZSTD_isError(unflushed));
      out.append(buffer.data(), output.pos);
    } while (input.pos < input.size || (mode == ZSTD_e_end && unflushed != 0));
  };
  qlog_writer prefix;
  for (const auto& entry : entries) {
    prefix.bytes.clear();
    prefix.position(entry.position);
    prefix.number(entry.kind);
    prefix.number(entry.payload->size());
    compress(prefix.bytes, ZSTD_e_continue);
    compress(*entry.payload, ZSTD_e_continue);
  }
  compress("", ZSTD_e_end);
}

/// Allocates for what the frame contains, not for the size that it declares.
result<std::string> decompress_qlog(std::string_view frame) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context{
    ZSTD_createDCtx(), &ZSTD_freeDCtx};
  ENSURE(context);
  std::string body;
  ZSTD_inBuffer input{frame.data(), frame.size(), 0};
  while (body.size() < qlog_body_bytes_max) {
    const auto used = body.size();
    body.resize(used + std::min(4 * frame.size() + 64, ZSTD_DStreamOutSize()));
    ZSTD_outBuffer output{body.data(), body.size(), used};
    const auto status = ZSTD_decompressStream(context.get(), &output, &input);
    body.resize(output.pos);
    if (status == 0 && input.pos == input.size)
      return body;
    if (status == 0 || ZSTD_isError(status) || output.pos == used)
      break;
  }
  return error{errc::damaged, "the entries cannot be decompressed"};
}

result<void> decode_qlog_entries(std::string_view frame, archive_file& out) {
  const auto body = TRY(decompress_qlog(frame));
  qlog_reader in{body};
  auto previous = out.previous;
  do {
    const auto position = in.position();
    const auto kind = static_cast<uint8_t>(in.number(UINT8_MAX));
    const auto payload = in.text();
    if (!in.good || position.index != previous.index + 1 ||
        position.term < previous.term || position.stamp < previous.stamp)
      return error{errc::damaged,
                   fmt::format("entry {} is invalid", previous.index + 1)};
    out.entries.push_back(
      {position, kind, std::make_shared<const std::string>(payload)});
    previous = position;
  } while (!in.rest.empty());
  return {};
}

result<archive_file> decode_qlog_header(qlog_reader& in) {
  if (in.take(qlog_magic.size()) != qlog_magic)
    return error{errc::damaged, "not a log file of an archive"};
  const auto file_version = in.number(), level = in.number();
  const auto reader = in.text();
  if (in.good && (file_version > qlog_version || level > newest_level))
    return error{errc::format_newer,
                 fmt::format("its format needs Queen {} or a later version",
                             reader.substr(0, 32))};
  archive_file out;
  out.level = static_cast<format_level>(level);
  out.cluster = in.text();
  out.group = static_cast<uint32_t>(in.number(UINT32_MAX));
  out.pending_since = static_cast<int64_t>(in.number());
  out.previous = in.position();
  out.commits.resize(in.number(in.rest.size() / sizeof(uint64_t)));
  for (auto& commit : out.commits)
    commit = in.number();
  if (file_version > 1) {
    writer_context context{{in.clock_offset(), in.clock_offset()}, {}};
    context.archived.resize(out.commits.size());
    for (auto& position : context.archived)
      position = in.position();
    context.commits_at = static_cast<int64_t>(in.number());
    out.context = std::move(context);
  }
  if (!in.good || file_version == 0 || level < first_level ||
      out.group >= out.commits.size())
    return error{errc::damaged, "the header is invalid"};
  return out;
}

} // namespace

result<archive_file> decode_archive_header(std::string_view start) {
  qlog_reader in{start};
  return decode_qlog_header(in);
}

std::string encode(const archive_file& contents) {
  ENSURE(!contents.entries.empty());
  qlog_writer out{std::string{qlog_magic}};
  out.number(contents.context ? qlog_version : 1);
  out.number(contents.level);
  out.text(version_reading(contents.level));
  out.text(contents.cluster);
  out.number(contents.group);
  out.number(static_cast<uint64_t>(contents.pending_since));
  out.position(contents.previous);
  out.number(contents.commits.size());
  for (const auto commit : contents.commits)
    out.number(commit);
  if (const auto& context = contents.context) {
    ENSURE(context->archived.size() == contents.commits.size());
    out.number(static_cast<uint64_t>(context->clock.min_us));
    out.number(static_cast<uint64_t>(context->clock.max_us));
    for (const auto& position : context->archived)
      out.position(position);
    out.number(static_cast<uint64_t>(context->commits_at));
  }
  compress_qlog_entries(contents.entries, out.bytes);
  out.bytes += qlog_digest(out.bytes);
  return std::move(out.bytes);
}

result<archive_file> decode_archive_file(std::string_view bytes) {
  if (!bytes.starts_with(qlog_magic) ||
      bytes.size() < qlog_magic.size() + qlog_digest_bytes)
    return error{errc::damaged, "truncated, or not a log file of an archive"};
  const auto covered = bytes.substr(0, bytes.size() - qlog_digest_bytes);
  if (!bytes.ends_with(qlog_digest(covered)))
    return error{errc::damaged, "the checksum does not match"};
  qlog_reader in{covered};
  auto out = TRY(decode_qlog_header(in));
  TRY(decode_qlog_entries(in.rest, out));
  return out;
}

std::string archive_file_name::text() const {
  return fmt::format("{:016}-{:016}-{}.{:016x}.qlog", first, last, node,
                     writer);
}

std::optional<archive_file_name>
archive_file_name::parse(std::string_view name) {
  const auto *next = name.data(), *end = next + name.size();
  const auto field = [&](int base) {
    uint64_t value = 0;
    next = std::from_chars(next, end, value, base).ptr;
    next += next == end ? 0 : 1;
    return value;
  };
  const archive_file_name out{field(10), field(10), field(10), field(16)};
  if (out.first == 0 || out.first > out.last || out.last > INT64_MAX ||
      out.text() != name)
    return std::nullopt;
  return out;
}

} // namespace queen::persistence
