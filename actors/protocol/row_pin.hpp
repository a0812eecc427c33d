// Work that was planned from stored rows holds a pin until it has applied. The
// tenant group delays whatever would change those rows without a vote
// (tenant_group/row_locks.hpp). Any thread may drop a pin.

#pragma once

#include <boost/container/small_vector.hpp>

#include <memory>

namespace queen::actors {

using row_pin = std::shared_ptr<const void>;
using row_pins = boost::container::small_vector<row_pin, 3>;

} // namespace queen::actors
