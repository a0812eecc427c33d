#include "net/http/encodings.hpp"

#include "config/ensure.hpp"

#include <algorithm>

#include <zlib.h>

namespace queen::net {

namespace {

constexpr std::string_view gzip_magic = "\x1f\x8b";
constexpr std::string_view zstd_magic = "\x28\xb5\x2f\xfd";

error too_large(uint64_t bytes_max) {
  return {errc::payload_too_large, "the unpacked body has more than " +
                                     std::to_string(bytes_max) +
                                     " bytes (QUEEN_MAX_BODY_BYTES)"};
}

// One or more members, as `gzip -c a b` writes them.
result<body_text> from_gzip(std::string_view compressed, uint64_t bytes_max,
                            const output_guard& may_grow) {
  z_stream stream{};
  constexpr int gzip_only = 16 + MAX_WBITS;
  if (inflateInit2(&stream, gzip_only) != Z_OK)
    return error{errc::internal, "out of memory while decompressing the body"};
  std::unique_ptr<z_stream, decltype(&inflateEnd)> cleanup{&stream, inflateEnd};
  stream.next_in =
    reinterpret_cast<Bytef*>(const_cast<char*>(compressed.data()));
  stream.avail_in = static_cast<uInt>(compressed.size());
  std::string out;
  char piece[32768];
  int status = Z_OK;
  do {
    if (status == Z_STREAM_END)
      inflateReset(&stream);
    stream.next_out = reinterpret_cast<Bytef*>(piece);
    stream.avail_out = sizeof piece;
    status = inflate(&stream, Z_NO_FLUSH);
    if (status != Z_OK && status != Z_STREAM_END)
      return error{errc::bad_body, "the body is damaged or no gzip, whatever "
                                   "its Content-Encoding says"};
    const size_t produced = sizeof piece - stream.avail_out;
    if (out.size() + produced > bytes_max ||
        (may_grow && !may_grow(out.size() + produced)))
      return too_large(bytes_max);
    out.append(piece, produced);
  } while (stream.avail_in > 0 || status != Z_STREAM_END);
  return std::make_shared<const std::string>(std::move(out));
}

result<body_text> from_zstd_body(std::string_view compressed,
                                 uint64_t bytes_max,
                                 const output_guard& may_grow) {
  auto decompressed = from_zstd(compressed, bytes_max, may_grow);
  if (auto text = std::get_if<std::string>(&decompressed))
    return std::make_shared<const std::string>(std::move(*text));
  if (std::get<decompress_error>(decompressed) == decompress_error::too_large)
    return too_large(bytes_max);
  return error{
    errc::bad_body,
    "the body is corrupt or is not zstd, despite its Content-Encoding"};
}

// In UTF-16, every other byte of Latin text is zero.
bool looks_like_utf16(std::string_view text, size_t zero_at) {
  return text.size() >= 4 && text[zero_at] == '\0' &&
         text[zero_at + 2] == '\0' && text[1 - zero_at] != '\0';
}

std::string_view trimmed(std::string_view text) {
  auto start = text.find_first_not_of(" \t\r\n");
  return start == text.npos ? std::string_view{} : text.substr(start);
}

// `items=1&queue=x`, as HTML forms send it.
bool is_form(std::string_view text) {
  auto equals = text.find('=');
  return equals != 0 && equals != text.npos &&
         std::all_of(
           text.begin(), text.begin() + static_cast<long>(equals), [](char c) {
             return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                    (c >= '0' && c <= '9') || c == '_' || c == '-' ||
                    c == '.' || c == '%' || c == '+' || c == '[' || c == ']';
           });
}

} // namespace

result<body_text> decompress_body(std::string_view encoding,
                                  const body_text& body, uint64_t bytes_max,
                                  const output_guard& may_grow) {
  std::string name{encoding};
  std::transform(name.begin(), name.end(), name.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  });
  if (name.empty() || name == "identity" || !body || body->empty())
    return body;
  if (name == "gzip" || name == "x-gzip")
    return from_gzip(*body, bytes_max, may_grow);
  if (name == "zstd")
    return from_zstd_body(*body, bytes_max, may_grow);
  return error{errc::bad_body, "Content-Encoding: " + name +
                                 " is not read here; send gzip, zstd, or the "
                                 "body as it is"};
}

bool accepts_gzip(std::string_view accept_encoding) {
  auto position = accept_encoding.find("gzip");
  if (position == accept_encoding.npos)
    return false;
  auto rest = accept_encoding.substr(position + 4);
  rest = rest.substr(0, rest.find(','));
  auto weight = rest.find("q=0");
  return weight == rest.npos ||
         rest.find_first_of("123456789", weight) != rest.npos;
}

std::string to_gzip(std::string_view text) {
  z_stream stream{};
  constexpr int as_gzip = 16 + MAX_WBITS, default_memory_level = 8;
  ENSURE(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, as_gzip,
                      default_memory_level, Z_DEFAULT_STRATEGY) == Z_OK);
  std::string compressed(deflateBound(&stream, text.size()), '\0');
  stream.next_in =
    reinterpret_cast<Bytef*>(const_cast<char*>(text.data())); // only read
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_out = static_cast<uInt>(compressed.size());
  ENSURE(deflate(&stream, Z_FINISH) == Z_STREAM_END);
  compressed.resize(stream.total_out);
  deflateEnd(&stream);
  return compressed;
}

std::string diagnose_non_json(std::string_view text) {
  auto begin = trimmed(text);
  if (begin.empty())
    return "the body is empty, and JSON is needed here";
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
      looks_like_utf16(text, 0) || looks_like_utf16(text, 1))
    return "the body is UTF-16; send it as UTF-8";
  if (text.starts_with(gzip_magic))
    return "the body is gzip; declare it with Content-Encoding: gzip";
  if (text.starts_with(zstd_magic))
    return "the body is zstd; declare it with Content-Encoding: zstd";
  if (text.starts_with("QPB1") || text.starts_with("QTB1"))
    return "the body is binary (" + std::string{text.substr(0, 4)} +
           "), which this route does not read; send JSON";
  if (begin.starts_with("--") && begin.contains("Content-Disposition"))
    return "the body is a multipart form; send JSON";
  if (begin.front() == '<')
    return "the body is XML or HTML; send JSON";
  if (is_form(begin))
    return "the body is a form; send JSON";
  return {};
}

} // namespace queen::net
