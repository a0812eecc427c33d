// Percent-encoding of paths and query strings. Tolerant: clients put names raw,
// so an escape that is none stays as it is.

#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::net {

/// `%41` becomes `A`; `%zz` and a trailing `%` stay. With `plus_is_space`, as
/// in query strings, `+` becomes a space.
std::string percent_decode(std::string_view raw, bool plus_is_space = false);

/// Whether `raw` decodes to `text`.
bool decodes_to(std::string_view raw, std::string_view text,
                bool plus_is_space = false);

/// The raw segments of a path: "/a//b" is {"a", "", "b"}. `%2F` stays inside
/// its segment because decoding comes after.
std::vector<std::string_view> path_segments(std::string_view path);

/// The parameters of a query string, which must outlive them.
class query_parameters {
public:
  query_parameters() = default;
  explicit query_parameters(std::string_view query);
  /// The decoded value of the last one called `name`.
  std::optional<std::string> find(std::string_view name) const;
  /// The names that nobody has looked for: they had no effect.
  std::vector<std::string> unread(size_t most) const;
  /// The names of those whose value is empty.
  std::vector<std::string> without_value() const;
  std::string_view raw() const { return raw_; }

private:
  struct parameter {
    std::string_view name, value; // raw
    mutable bool read = false;
  };
  std::string_view raw_;
  std::vector<parameter> all_;
  bool encoded_ = false; // some name may be
};

} // namespace queen::net
