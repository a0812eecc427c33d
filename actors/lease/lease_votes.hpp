// A lease's vote on acks, an extension, a seek or a change of a job.

#pragma once

#include "actors/lease/lease_data.hpp"

namespace queen::actors {

vote vote_of_lease(lease_data& lease, const prepare& request);

} // namespace queen::actors
