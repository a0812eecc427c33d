#include "net/http/api/headers.hpp"

#include <algorithm>
#include <map>

namespace queen::net {

namespace {

constexpr size_t header_name_bytes_max = 64;

bool is_header_name(std::string_view name) {
  auto plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
  };
  return !name.empty() && name.size() <= header_name_bytes_max &&
         std::all_of(name.begin(), name.end(), plain);
}

} // namespace

header_text read_headers(const std::optional<json_value>& from,
                         const limits& bounds) {
  if (!from || from->is(json_kind::null))
    return {};
  if (!from->is(json_kind::object))
    return {{}, R"(must be an object, as {"type":"order.paid"})"};
  std::map<std::string, std::string> all; // of a repeated name the last counts
  std::string problem;
  from->each([&](json_value member) {
    auto name = member.key().value_or(std::string{});
    auto value = member.text();
    if (!is_header_name(name))
      problem = "has a name that is not 1 to 64 of a-z 0-9 . _ -";
    else if (name.starts_with("queen-"))
      problem = "has " + name + ", and names with queen- are the broker's";
    else if (!value)
      problem = "has " + name + ", which must be a string";
    else if (from->find(name)) // marks it as read, for Queen-Ignored
      all.insert_or_assign(std::move(name), std::move(*value));
    return problem.empty() && all.size() <= bounds.headers_max;
  });
  if (!problem.empty() || all.empty())
    return {{}, std::move(problem)};
  size_t bytes = 0;
  json_writer out{64};
  out.begin_object();
  for (auto& [name, value] : all) {
    bytes += name.size() + value.size();
    out.text(name, value);
  }
  out.end_object();
  if (all.size() > bounds.headers_max)
    return {{},
            "has more than " + std::to_string(bounds.headers_max) + " names"};
  if (bytes > bounds.header_bytes_max)
    return {{},
            "has more than " + std::to_string(bounds.header_bytes_max) +
              " bytes of names and values"};
  return {out.take(), {}};
}

void write_headers(json_writer& out, std::string_view headers) {
  if (headers.empty())
    out.null("headers");
  else
    out.raw("headers", headers);
}

} // namespace queen::net
