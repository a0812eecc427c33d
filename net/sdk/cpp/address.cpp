#include "net/sdk/cpp/address.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace queen::client {

std::string server::text() const {
  auto url_host = !host.contains(':') ? host : "[" + host + "]";
  return fmt::format("{}://{}:{}{}", tls ? "https" : "http", url_host, port,
                     prefix);
}

namespace {

bool cut_prefix(std::string_view& text, std::string_view prefix) {
  if (text.substr(0, prefix.size()) != prefix)
    return false;
  text.remove_prefix(prefix.size());
  return true;
}

error invalid_address(std::string_view text) {
  return {errc::bad_request,
          fmt::format("invalid broker address \"{}\"; expected "
                      "http://host:6632 or https://host",
                      text)};
}

bool is_port(std::string_view text) {
  return !text.empty() && text.size() <= 5 &&
         std::all_of(text.begin(), text.end(),
                     [](char c) { return c >= '0' && c <= '9'; }) &&
         std::stoi(std::string{text}) > 0 &&
         std::stoi(std::string{text}) < 65536;
}

result<server> read_server(std::string_view text) {
  auto rest = text;
  server out;
  out.tls = cut_prefix(rest, "https://");
  if (!out.tls)
    cut_prefix(rest, "http://");
  auto slash = rest.find('/');
  if (slash != rest.npos) {
    out.prefix = rest.substr(slash);
    while (!out.prefix.empty() && out.prefix.back() == '/')
      out.prefix.pop_back();
    rest = rest.substr(0, slash);
  }
  out.port = out.tls ? "443" : "6632";
  // In "[::1]:6632", colons inside the brackets are part of the host.
  auto bracket = rest.find(']');
  auto colon = rest.find(':', bracket == rest.npos ? 0 : bracket);
  if (colon != rest.npos) {
    out.port = rest.substr(colon + 1);
    rest = rest.substr(0, colon);
  }
  if (bracket != rest.npos) {
    if (rest.front() != '[' || bracket + 1 != rest.size())
      return invalid_address(text);
    rest = rest.substr(1, bracket - 1);
  }
  out.host = rest;
  auto is_forbidden = [](unsigned char c) {
    return c <= ' ' || c == 127 || c == '@';
  };
  if (out.host.empty() || !is_port(out.port) ||
      std::any_of(text.begin(), text.end(), is_forbidden))
    return invalid_address(text);
  return out;
}

} // namespace

result<std::vector<server>> read_servers(std::string_view text) {
  std::vector<server> out;
  for (;;) {
    auto comma = text.find(',');
    auto parsed = read_server(text.substr(0, comma));
    if (!parsed)
      return parsed.reason();
    out.push_back(std::move(*parsed));
    if (comma == text.npos)
      return out;
    text.remove_prefix(comma + 1);
  }
}

std::string percent_encode(std::string_view text) {
  std::string out;
  for (unsigned char c : text)
    if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
        (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.' || c == '~')
      out += static_cast<char>(c);
    else
      out += fmt::format("%{:02X}", c);
  return out;
}

std::string percent_decode(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const char* digits = text.data() + i + 1;
    unsigned char byte = 0;
    if (text[i] == '%' && i + 2 < text.size() &&
        std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
      out += static_cast<char>(byte);
      i += 2;
    } else {
      out += text[i];
    }
  }
  return out;
}

std::optional<bool> boolean_parameter(std::string_view target,
                                      std::string_view name) {
  std::string value;
  for (auto separator = target.find('?'); separator != target.npos;) {
    const auto start = separator + 1;
    separator = target.find('&', start);
    const auto pair = target.substr(start, separator - start);
    const auto equals = pair.find('=');
    if (percent_decode(pair.substr(0, equals)) == name)
      value =
        equals == pair.npos ? "" : percent_decode(pair.substr(equals + 1));
  }
  if (value.empty())
    return std::nullopt;
  const auto same_letter = [](char given, char lower) {
    return given == lower || given == lower - 'a' + 'A';
  };
  return value == "1" ||
         std::ranges::equal(value, std::string_view{"true"}, same_letter);
}

std::string path(std::initializer_list<std::string_view> parts) {
  std::string out;
  bool is_parameter = false;
  for (auto part : parts) {
    out += is_parameter ? percent_encode(part) : std::string{part};
    is_parameter = !is_parameter;
  }
  return out;
}

query& query::add(std::string_view name, std::string_view value) {
  if (value.empty())
    return *this;
  target_ += !target_.contains('?') ? '?' : '&';
  target_.append(name).append("=").append(percent_encode(value));
  return *this;
}

} // namespace queen::client
