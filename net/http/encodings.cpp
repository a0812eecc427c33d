#include "net/http/encodings.hpp"

#include "config/ensure.hpp"

#include "net/http/base64.hpp"
#include "net/http/json/json_text.hpp"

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
result<body_text> from_gzip(std::string_view packed, uint64_t bytes_max,
                            const output_guard& may_grow) {
  z_stream in{};
  constexpr int gzip_only = 16 + MAX_WBITS;
  if (inflateInit2(&in, gzip_only) != Z_OK)
    return error{errc::internal, "no memory to unpack the body"};
  std::unique_ptr<z_stream, decltype(&inflateEnd)> ends{&in, inflateEnd};
  in.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(packed.data()));
  in.avail_in = static_cast<uInt>(packed.size());
  std::string out;
  char piece[32768];
  int said = Z_OK;
  do {
    if (said == Z_STREAM_END)
      inflateReset(&in);
    in.next_out = reinterpret_cast<Bytef*>(piece);
    in.avail_out = sizeof piece;
    said = inflate(&in, Z_NO_FLUSH);
    if (said != Z_OK && said != Z_STREAM_END)
      return error{errc::bad_body, "the body is damaged or no gzip, whatever "
                                   "its Content-Encoding says"};
    const size_t produced = sizeof piece - in.avail_out;
    if (out.size() + produced > bytes_max ||
        (may_grow && !may_grow(out.size() + produced)))
      return too_large(bytes_max);
    out.append(piece, produced);
  } while (in.avail_in > 0 || said != Z_STREAM_END);
  return std::make_shared<const std::string>(std::move(out));
}

result<body_text> from_zstd_body(std::string_view packed, uint64_t bytes_max,
                                 const output_guard& may_grow) {
  auto read = from_zstd(packed, bytes_max, may_grow);
  if (auto text = std::get_if<std::string>(&read))
    return std::make_shared<const std::string>(std::move(*text));
  if (std::get<unpack_error>(read) == unpack_error::too_large)
    return too_large(bytes_max);
  return error{errc::bad_body, "the body is damaged or no zstd, whatever its "
                               "Content-Encoding says"};
}

// Every other byte of Latin text is zero then.
bool is_wide(std::string_view text, size_t zero_at) {
  return text.size() >= 4 && text[zero_at] == '\0' &&
         text[zero_at + 2] == '\0' && text[1 - zero_at] != '\0';
}

std::string_view trimmed(std::string_view text) {
  auto from = text.find_first_not_of(" \t\r\n");
  return from == text.npos ? std::string_view{} : text.substr(from);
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

result<body_text> unpacked(std::string_view encoding, const body_text& body,
                           uint64_t bytes_max, const output_guard& may_grow) {
  std::string word{encoding};
  std::transform(word.begin(), word.end(), word.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  });
  if (word.empty() || word == "identity" || !body || body->empty())
    return body;
  if (word == "gzip" || word == "x-gzip")
    return from_gzip(*body, bytes_max, may_grow);
  if (word == "zstd")
    return from_zstd_body(*body, bytes_max, may_grow);
  return error{errc::bad_body, "Content-Encoding: " + word +
                                 " is not read here; send gzip, zstd, or the "
                                 "body as it is"};
}

bool takes_gzip(std::string_view accepted) {
  auto at = accepted.find("gzip");
  if (at == accepted.npos)
    return false;
  auto rest = accepted.substr(at + 4);
  rest = rest.substr(0, rest.find(','));
  auto weight = rest.find("q=0");
  return weight == rest.npos ||
         rest.find_first_of("123456789", weight) != rest.npos;
}

std::string to_gzip(std::string_view text) {
  z_stream out{};
  constexpr int as_gzip = 16 + MAX_WBITS, usual_memory = 8;
  ENSURE(deflateInit2(&out, Z_BEST_SPEED, Z_DEFLATED, as_gzip, usual_memory,
                      Z_DEFAULT_STRATEGY) == Z_OK);
  std::string packed(deflateBound(&out, text.size()), '\0');
  out.next_in =
    reinterpret_cast<Bytef*>(const_cast<char*>(text.data())); // only read
  out.avail_in = static_cast<uInt>(text.size());
  out.next_out = reinterpret_cast<Bytef*>(packed.data());
  out.avail_out = static_cast<uInt>(packed.size());
  ENSURE(deflate(&out, Z_FINISH) == Z_STREAM_END);
  packed.resize(out.total_out);
  deflateEnd(&out);
  return packed;
}

std::string what_it_is(std::string_view text) {
  auto begin = trimmed(text);
  if (begin.empty())
    return "the body is empty, and JSON is needed here";
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
      is_wide(text, 0) || is_wide(text, 1))
    return "the body is UTF-16; send it as UTF-8";
  if (text.starts_with(gzip_magic))
    return "the body is gzip; say so with Content-Encoding: gzip";
  if (text.starts_with(zstd_magic))
    return "the body is zstd; say so with Content-Encoding: zstd";
  if (text.starts_with("QPB1") || text.starts_with("QTB1"))
    return "the body is binary (" + std::string{text.substr(0, 4)} +
           "), which this route does not read; send JSON";
  if (begin.starts_with("--") &&
      begin.find("Content-Disposition") != begin.npos)
    return "the body is a multipart form; send JSON";
  if (begin.front() == '<')
    return "the body is XML or HTML; send JSON";
  if (is_form(begin))
    return "the body is a form; send JSON";
  return {};
}

} // namespace queen::net
