#include "net/ctl/outbox/schema.hpp"

#include "net/ctl/arguments.hpp"
#include "net/ctl/terminal_text.hpp"

#include <absl/strings/str_replace.h>

namespace queen::ctl::outbox {

sql_schema::sql_schema(const std::string& name)
  : identifier_('"' + absl::StrReplaceAll(name, {{"\"", "\"\""}}) + '"') {
  // PostgreSQL truncates a longer name, and "$" could end one of the script's
  // dollar-quoted strings.
  if (name.empty() || name.size() > 63 || name.contains('$') ||
      name != escape_for_terminal(name))
    throw command_error{
      exit_code::usage_error,
      "--schema must have 1 to 63 bytes, without \"$\" or control characters"};
}

std::string sql_schema::qualify(std::string_view sql) const {
  return absl::StrReplaceAll(std::string{sql}, {{"\"queen\"", identifier_}});
}

} // namespace queen::ctl::outbox
