// Reads a libpq connection string without revealing its password.

#pragma once

#include <string>

namespace queen::ctl::outbox {

/// Throws `command_error` if the file is unreadable or its content is invalid.
/// libpq quotes hosts, ports, users and databases in its errors, so this also
/// rejects the mistakes that move part of a password into one of them.
std::string read_connection_string(const std::string& file);

/// Throws `command_error` if a variable that libpq would quote in its errors
/// holds a connection string.
void verify_libpq_variables();

} // namespace queen::ctl::outbox
