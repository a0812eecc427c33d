// Identifies a running actor in the admin API. `partition/0/17` belongs to Raft
// group 0, and `log-writer` to the node.

#pragma once

#include "actors/domain/ids.hpp"

#include <caf/actor.hpp>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::actors {

struct live_actor {
  std::string id;
  std::string_view kind; // a literal
  std::optional<uint32_t> group;
  std::optional<domain::uuid> tenant;
  std::string queue; // empty if it belongs to no queue
  std::string name;  // human-readable
  caf::actor handle;
  /// Identifies what a pooled actor served when it was looked up.
  std::shared_ptr<const void> binding = nullptr;
};

/// Builds an id from the kind, the Raft group and identifying parts. `/` and
/// `%` in a name are escaped as %2F and %25, so the id can be split again.
class actor_id_builder {
public:
  explicit actor_id_builder(std::string_view kind) : text_(kind) {}
  actor_id_builder(std::string_view kind, uint32_t group) : text_(kind) {
    number(group);
  }
  actor_id_builder& number(uint64_t part) {
    text_ += "/" + std::to_string(part);
    return *this;
  }
  actor_id_builder& name(std::string_view part);
  /// Appends nothing for the default tenant.
  actor_id_builder& tenant(const domain::uuid& part);
  std::string take() { return std::move(text_); }

private:
  std::string text_;
};

/// Returns the unescaped parts of an id, or nothing if it is malformed.
std::vector<std::string> split_actor_id(std::string_view id);

} // namespace queen::actors
