// Transaction ids whose identity a repeat of the step reproduces. All SDKs
// follow docs/api/identity.md. Only the step's thread uses an instance.

#pragma once

#include "net/sdk/cpp/include/queen/types.hpp"

#include <map>

namespace queen::sdk {

/// Like `step::key`, but also the same for a message that was emitted again
/// after a restore.
std::string stable_key(const std::string& group, const message& input);

class output_ids {
public:
  /// The prefix is new each time, because a duplicate would roll back a step
  /// after a seek.
  std::string next(const std::string& step_key, const std::string& queue_name,
                   const std::string& partition);

private:
  std::map<std::pair<std::string, std::string>, size_t> counts_;
};

} // namespace queen::sdk
