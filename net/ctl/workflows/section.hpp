// A titled table, for commands that print several.

#pragma once

#include "net/ctl/output.hpp"

namespace queen::ctl {

/// Prints nothing if there are no rows.
inline void print_section(output& out, std::string_view title,
                          const json_value& rows, const columns& layout) {
  if (rows.Empty())
    return;
  out.line("");
  out.line(title);
  out.list(rows, layout);
}

} // namespace queen::ctl
