// The SQL schema of the outbox and inbox, under the name that --schema gives
// it.

#pragma once

#include <string>
#include <string_view>

namespace queen::ctl::outbox {

/// The content of schema.sql, which the build embeds.
extern const std::string_view schema_script;

class sql_schema {
public:
  static constexpr std::string_view version = "1";

  /// Throws `command_error` for an invalid name.
  explicit sql_schema(const std::string& name);

  /// Replaces each `"queen"` in `sql` with this schema's quoted name.
  std::string qualify(std::string_view sql) const;

private:
  std::string identifier_;
};

} // namespace queen::ctl::outbox
