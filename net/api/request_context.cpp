#include "net/api/request_context.hpp"

#include "actors/domain/feature_levels.hpp"
#include "config/json/json_text.hpp"
#include "net/api/times.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

namespace queen::net {

result<domain::uuid> resolve_tenant(const header_lookup& header,
                                    const limits& bounds) {
  if (!bounds.tenancy_header)
    return domain::default_tenant();
  auto text = header("x-queen-tenant");
  if (!text)
    return domain::default_tenant();
  if (auto tenant = domain::parse_uuid(*text))
    return *tenant;
  return error{errc::bad_tenant, std::string{meaning(errc::bad_tenant)}};
}

// -- unused parameters --------------------------------------------------------

bool refuses_unused(const request_context& request) {
  return request.level >= feature::nothing_ignored;
}

static std::string header_safe_name(std::string_view name) {
  constexpr size_t name_bytes_max = 100;
  std::string escaped;
  for (unsigned char c : name) {
    if (c > ' ' && c < 0x7f && c != ',')
      escaped += static_cast<char>(c);
    else
      escaped += fmt::format("%{:02X}", c);
    if (escaped.size() >= name_bytes_max)
      break;
  }
  escaped.resize(std::min(escaped.size(), name_bytes_max));
  return escaped;
}

std::string ignored_names(const request_context& request) {
  if (refuses_unused(request))
    return {};
  constexpr size_t names_max = 10;
  auto names = request.query.unread(names_max);
  if (request.document)
    for (auto& name : request.document->unread(names_max - names.size()))
      names.push_back(std::move(name));
  std::string out;
  for (auto& name : names)
    out += (out.empty() ? "" : ", ") + header_safe_name(name);
  return out;
}

// -- query strings ------------------------------------------------------------

result<void> query_reader::status() const {
  if (failed())
    return error{errc::bad_request, problem_};
  return {};
}

void query_reader::fail(std::string message) {
  if (problem_.empty())
    problem_ = std::move(message);
}

std::optional<std::string> query_reader::text(std::string_view name) {
  auto value = query_.find(name);
  if (!value || value->empty())
    return std::nullopt;
  if (!is_utf8(*value)) {
    fail(std::string{name} + " is not UTF-8");
    return std::nullopt;
  }
  return value;
}

std::string integer_range_message(int64_t min, int64_t max,
                                  std::string_view unit) {
  std::string out = "must be a whole number";
  if (!unit.empty())
    out.append(" of ").append(unit);
  out += " from " + std::to_string(min);
  return max == INT64_MAX ? out + " on" : out + " to " + std::to_string(max);
}

std::optional<int64_t> query_reader::integer(std::string_view name, int64_t min,
                                             int64_t max,
                                             std::string_view unit) {
  auto value = text(name);
  if (!value)
    return std::nullopt;
  int64_t number = 0;
  const char* end = value->data() + value->size();
  auto [stop, code] = std::from_chars(value->data(), end, number);
  if (code == std::errc{} && stop == end && number >= min && number <= max)
    return number;
  fail(std::string{name} + " " + integer_range_message(min, max, unit));
  return std::nullopt;
}

std::optional<bool> query_reader::boolean(std::string_view name) {
  auto value = text(name);
  if (!value)
    return std::nullopt;
  if (equals_ignore_case(*value, "true") || *value == "1")
    return true;
  if (equals_ignore_case(*value, "false") || *value == "0")
    return false;
  fail(std::string{name} + " must be true or false, not " +
       value->substr(0, 100));
  return std::nullopt;
}

std::optional<domain::time_us> query_reader::time(std::string_view name) {
  auto value = text(name);
  if (!value)
    return std::nullopt;
  auto parsed_time = read_time(*value);
  if (parsed_time.problem.empty())
    return parsed_time.at;
  fail(std::string{name} + " " + parsed_time.problem);
  return std::nullopt;
}

int64_t accepted_min(const request_context& request, int64_t min) {
  return refuses_unused(request) ? min : INT64_MIN;
}

int64_t accepted_max(const request_context& request, int64_t max) {
  return refuses_unused(request) ? max : INT64_MAX;
}

std::optional<size_t> read_page_limit(const request_context& request,
                                      query_reader& in, int64_t max) {
  const auto limit =
    in.integer("limit", accepted_min(request, 1), accepted_max(request, max));
  if (!limit)
    return std::nullopt;
  return static_cast<size_t>(std::clamp<int64_t>(*limit, 1, max));
}

domain::transaction new_transaction(domain::request_kind kind,
                                    const request_context& request,
                                    id_source& ids) {
  domain::transaction out;
  out.request_id = ids.next();
  out.tenant = request.tenant;
  out.kind = kind;
  return out;
}

} // namespace queen::net
