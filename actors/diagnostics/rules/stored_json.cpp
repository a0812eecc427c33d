#include "actors/diagnostics/rules/stored_json.hpp"

#include "actors/diagnostics/rules/wording.hpp"
#include "config/json/json_reader.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors::diagnostics {

static json_document parse_field(const domain::kv_row& row,
                                 const field_path& path) {
  auto parsed = json_document::parse_path(
    std::make_shared<const std::string>(row.value), path);
  if (std::holds_alternative<json_error>(parsed))
    throw persistence::read_failure{
      error{errc::damaged, "a stored value is not JSON"}};
  return std::get<json_document>(std::move(parsed));
}

std::string text_field(const domain::kv_row& row, const field_path& path) {
  const auto document = parse_field(row, path);
  const auto value = document.at_path();
  return value && value->is(json_kind::string) ? excerpt(value->text_lenient())
                                               : "";
}

std::optional<double> number_field(const domain::kv_row& row,
                                   const field_path& path) {
  const auto document = parse_field(row, path);
  const auto value = document.at_path();
  const auto parsed = value ? value->number() : std::nullopt;
  if (!parsed)
    return std::nullopt;
  const auto real =
    parsed->integral ? static_cast<double>(parsed->integer) : parsed->real;
  return real >= 0 && real <= 1e12 ? std::optional{real} : std::nullopt;
}

std::optional<domain::time_us> time_field(const domain::kv_row& row,
                                          const field_path& path) {
  const auto document = parse_field(row, path);
  const auto value = document.at_path();
  const auto parsed = value ? value->number() : std::nullopt;
  if (!parsed || !parsed->integral || parsed->integer < 0 ||
      parsed->integer > INT64_MAX / 1000)
    return std::nullopt;
  return parsed->integer * 1000;
}

bool is_set(const domain::kv_row& row, const field_path& path) {
  const auto document = parse_field(row, path);
  const auto value = document.at_path();
  return value && !value->is(json_kind::null) && value->raw() != "false";
}

std::vector<std::string> members_with(const domain::kv_row& row,
                                      const field_path& path,
                                      std::string_view name) {
  const auto document = parse_field(row, path);
  const auto object = document.at_path();
  if (!object || !object->is(json_kind::object))
    return {};
  const auto members = json_document::parse_stored(
    std::make_shared<const std::string>(object->raw()), 2);
  std::vector<std::string> names;
  for (const auto& member : std::get<json_document>(members).root().children())
    if (auto key = member.key();
        key && member.is(json_kind::object) && member.present(name))
      names.push_back(std::move(*key));
  return names;
}

} // namespace queen::actors::diagnostics
