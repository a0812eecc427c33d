// Generates docs/openapi.json from the descriptions in the route table.

#pragma once

#include <string>

namespace queen::net::openapi {

/// The OpenAPI 3.1 document, as JSON text.
std::string document();

} // namespace queen::net::openapi
