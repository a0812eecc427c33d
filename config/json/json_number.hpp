// Arithmetic on JSON numbers. Integers stay exact within 64 bits.

#pragma once

#include "config/scalars.hpp"

namespace queen::domain {

/// None if the text is not a number or overflows a double.
std::optional<number> parse_number(std::string_view json);
/// None on overflow: of 64 bits if both are integers, otherwise of a double.
std::optional<number> add(const number&, const number&);
bool less(const number&, const number&);
/// JSON text, the shortest that reads back as the same number.
std::string to_json(const number&);

} // namespace queen::domain
