// The text of an exception, for an ack's `error` and for logs.

#pragma once

#include <exception>
#include <string>
#include <string_view>

namespace queen::sdk {

/// Replaces bytes that are not UTF-8 with U+FFFD. Only for the text of an
/// error, which must be reported whatever it contains.
std::string with_valid_utf8(std::string_view text);

/// `what()`, followed by that of each cause in the chain of
/// std::nested_exception: at most 8 causes and 16,384 bytes.
std::string
describe_exception(std::exception_ptr failure = std::current_exception());

} // namespace queen::sdk
