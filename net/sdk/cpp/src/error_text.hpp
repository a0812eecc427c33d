// The text of an exception, for an ack's `error` and for logs.

#pragma once

#include <exception>
#include <string>

namespace queen::sdk {

/// `what()`, followed by that of each cause in the chain of
/// std::nested_exception: at most 8 causes and 16,384 bytes.
std::string
describe_exception(std::exception_ptr failure = std::current_exception());

} // namespace queen::sdk
