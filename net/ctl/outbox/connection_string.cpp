#include "net/ctl/outbox/connection_string.hpp"

#include "net/ctl/arguments.hpp"
#include "net/ctl/input.hpp"
#include "net/ctl/outbox/libpq.hpp"

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <memory>

namespace queen::ctl::outbox {

namespace {

/// An unescaped "@" or "/" ends a URL's password early.
bool has_misplaced_at_sign(std::string_view text) {
  if (!text.starts_with("postgres://") && !text.starts_with("postgresql://"))
    return false;
  auto credentials_end = text.find_first_of("@/", text.find("//") + 2);
  return credentials_end != text.npos &&
         text.find('@', credentials_end + 1) < text.find('?', credentials_end);
}

/// In libpq's syntax, or in that of JDBC, ODBC or .NET.
bool may_contain_password(std::string_view text) {
  auto lowercase = absl::AsciiStrToLower(std::string{text});
  return std::ranges::any_of(
    std::array{"://", "password=", "pwd="},
    [&](const char* marker) { return lowercase.contains(marker); });
}

bool is_plausible_option(std::string_view keyword, std::string_view value) {
  if (keyword == "port")
    return value.find_first_not_of("0123456789,") == value.npos;
  // In "user= password=secret", the second word is the user. An OAuth issuer is
  // a URL.
  return keyword.ends_with("password") || keyword.starts_with("oauth_") ||
         !may_contain_password(value);
}

bool is_connection_string(const std::string& text) {
  if (text.empty() || text.contains('\0') || has_misplaced_at_sign(text))
    return false;
  const std::unique_ptr<pg_option, void (*)(pg_option*)> options{
    pq().conninfoParse(text.c_str(), nullptr), pq().conninfoFree};
  if (!options)
    return false;
  for (auto option = options.get(); option->keyword; ++option)
    if (option->value && !is_plausible_option(option->keyword, option->value))
      return false;
  return true;
}

} // namespace

std::string read_connection_string(const std::string& file) {
  if (may_contain_password(file))
    throw command_error{exit_code::usage_error,
                        "--database-file takes the name of a file; write the "
                        "connection string into one"};
  auto text = read_file(file);
  absl::StripAsciiWhitespace(&text);
  if (!is_connection_string(text))
    throw command_error{
      exit_code::usage_error,
      fmt::format("{} does not hold a valid connection string; write "
                  "postgresql://user:password@host:5432/database with special "
                  "characters percent-encoded, or libpq's keyword=value pairs",
                  file)};
  return text;
}

void verify_libpq_variables() {
  for (const char* name : {"PGHOST", "PGDATABASE", "PGUSER"})
    if (const char* value = std::getenv(name);
        value && may_contain_password(value))
      throw command_error{
        exit_code::usage_error,
        fmt::format("{} must hold only a name; write the connection string "
                    "into a file, and pass --database-file",
                    name)};
}

} // namespace queen::ctl::outbox
