#include "net/http/url.hpp"

#include "config/json/json_text.hpp"

namespace queen::net {

std::string percent_decode(std::string_view raw, bool plus_is_space) {
  std::string out;
  out.reserve(raw.size());
  for (size_t i = 0; i < raw.size(); ++i) {
    if (raw[i] == '%' && i + 2 < raw.size() && hex_digit(raw[i + 1]) >= 0 &&
        hex_digit(raw[i + 2]) >= 0) {
      out +=
        static_cast<char>(hex_digit(raw[i + 1]) * 16 + hex_digit(raw[i + 2]));
      i += 2;
    } else {
      out += plus_is_space && raw[i] == '+' ? ' ' : raw[i];
    }
  }
  return out;
}

bool decodes_to(std::string_view raw, std::string_view text,
                bool plus_is_space) {
  bool as_it_is = !raw.contains('%') && (!plus_is_space || !raw.contains('+'));
  return as_it_is ? raw == text : percent_decode(raw, plus_is_space) == text;
}

std::vector<std::string_view> path_segments(std::string_view path) {
  std::vector<std::string_view> out;
  out.reserve(8);
  if (!path.empty() && path.front() == '/')
    path.remove_prefix(1);
  for (;;) {
    auto slash = path.find('/');
    out.push_back(path.substr(0, slash));
    if (slash == std::string_view::npos)
      return out;
    path.remove_prefix(slash + 1);
  }
}

query_parameters::query_parameters(std::string_view query)
  : raw_(query), encoded_(query.find_first_of("%+") != query.npos) {
  while (!query.empty()) {
    auto end = query.find('&');
    auto pair = query.substr(0, end);
    query.remove_prefix(end == std::string_view::npos ? query.size() : end + 1);
    auto equals = pair.find('=');
    all_.push_back({pair.substr(0, equals), equals == std::string_view::npos
                                              ? std::string_view{}
                                              : pair.substr(equals + 1)});
  }
}

std::optional<std::string> query_parameters::find(std::string_view name) const {
  for (auto at = all_.rbegin(); at != all_.rend(); ++at)
    if (encoded_ ? decodes_to(at->name, name, true) : at->name == name) {
      at->read = true;
      return percent_decode(at->value, true);
    }
  return std::nullopt;
}

std::vector<std::string> query_parameters::unread(size_t most) const {
  std::vector<std::string> out;
  for (auto& one : all_)
    if (!one.read && !one.name.empty() && out.size() < most)
      out.push_back(percent_decode(one.name, true));
  return out;
}

std::vector<std::string> query_parameters::without_value() const {
  std::vector<std::string> out;
  for (auto& one : all_)
    if (one.value.empty() && !one.name.empty())
      out.push_back(percent_decode(one.name, true));
  return out;
}

} // namespace queen::net
