#include "net/auth/role_values.hpp"

#include <boost/algorithm/string/trim.hpp>
#include <rapidjson/document.h>

#include <algorithm>
#include <sstream>

namespace queen::net {

namespace {

/// Empty unless `text` is an array that holds only strings.
std::vector<std::string> json_strings_in(const std::string& text) {
  rapidjson::Document list;
  list.Parse<rapidjson::kParseIterativeFlag>(text.data(), text.size());
  if (list.HasParseError() || !list.IsArray())
    return {};
  std::vector<std::string> out;
  for (const auto& value : list.GetArray()) {
    if (!value.IsString())
      return {};
    out.emplace_back(value.GetString(), value.GetStringLength());
  }
  return out;
}

/// Empty if `text` is an LDAP name.
std::vector<std::string> comma_separated_in(const std::string& text) {
  std::vector<std::string> out;
  std::istringstream parts{text};
  for (std::string part; std::getline(parts, part, ',');)
    out.push_back(boost::algorithm::trim_copy(part));
  const auto attributes = std::count_if(
    out.begin(), out.end(), [](auto& part) { return part.contains('='); });
  if (attributes > 1)
    out.clear();
  return out;
}

} // namespace

std::vector<std::string> role_values(const std::string& setting) {
  auto out = setting.starts_with('[') ? json_strings_in(setting)
                                      : comma_separated_in(setting);
  if (!std::ranges::contains(out, setting))
    out.push_back(setting);
  std::erase(out, "");
  return out;
}

} // namespace queen::net
