// Parses the fractions and sizes of flags and files.

#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace queen::ctl {

/// A non-negative decimal number without an exponent: "2", "1.5", ".2".
std::optional<double> parse_decimal(std::string_view text);

/// A whole number of bytes: "1048576", "10MiB", "1.5 GB". KB to TB are powers
/// of 1000, KiB to TiB powers of 1024. Units are case-insensitive.
std::optional<int64_t> parse_size(std::string_view text);

} // namespace queen::ctl
