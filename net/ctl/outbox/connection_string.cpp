#include "net/ctl/outbox/connection_string.hpp"

#include "net/ctl/arguments.hpp"
#include "net/ctl/input.hpp"
#include "net/ctl/outbox/libpq.hpp"

#include <absl/strings/ascii.h>
#include <fmt/format.h>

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

bool is_plausible_option(std::string_view keyword, std::string_view value) {
  if (keyword == "port")
    return value.find_first_not_of("0123456789,") == value.npos;
  // In "user= password=secret", the second word is the user.
  return keyword.ends_with("password") || value.find("password=") == value.npos;
}

bool is_connection_string(const std::string& text) {
  if (text.empty() || text.find('\0') != text.npos ||
      has_misplaced_at_sign(text))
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
  if (file.find("://") != file.npos || file.find("password=") != file.npos)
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

} // namespace queen::ctl::outbox
