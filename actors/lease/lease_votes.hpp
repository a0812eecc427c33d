// A lease's vote on acks, an extension, a seek or a change of a job.

#pragma once

#include "actors/lease/partition_lease.hpp"

namespace queen::actors {

vote vote_of_lease(partition_lease& lease, const prepare& request);

} // namespace queen::actors
