// The scenarios on Redis Streams, driven by the same load generator.

#pragma once

#include "bench/load/scenario.hpp"

namespace queen::bench {

outcome run_redis_push(const settings&, const rig&);
outcome run_redis_pop_ack(const settings&, const rig&);
outcome run_redis_steps(const settings&, const rig&);
outcome run_redis_guide(const settings&, const rig&);

} // namespace queen::bench
