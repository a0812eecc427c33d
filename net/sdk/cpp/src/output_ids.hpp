// Gives the messages of one step their identities. All SDKs follow
// docs/design/identity.md. Only the step's thread uses an instance.

#pragma once

#include "net/sdk/cpp/src/lineage.hpp"

#include <functional>
#include <map>
#include <span>

namespace queen::sdk {

struct step_output {
  std::string queue;
  std::string partition;
  std::string payload; // valid JSON
  header_map headers;
  bool is_delayed = false;
  std::string name = {}; // a transaction id that the application chose
  /// `output_ids::finish` may call this with the transaction id and the value
  /// of `lineage_header`.
  std::function<void(const std::string&, const std::string&)> set_lineage = {};
};

class output_ids {
public:
  /// `input` must outlive the instance.
  output_ids(const std::string& group, const message& input,
             bool is_dead_letter_hook);

  /// Returns the message's transaction id. Unless it has a name, the prefix is
  /// new each time, because a duplicate would roll back a step after a seek.
  std::string add(step_output output);
  /// Adds the lineage header to each message.
  void finish() const;

private:
  struct entry {
    step_output output;
    std::string id = {};
    std::vector<std::string> trail = {};
  };
  struct destination {
    size_t generated_ids = 0;
    std::vector<entry> members;
  };

  std::vector<std::string> locate(std::span<const entry> members) const;
  static void label(std::span<const entry> members, const std::string& family,
                    const std::vector<std::string>& locations);

  const message* message_;
  lineage input_;
  std::string stable_key_, family_key_;
  std::map<std::pair<std::string, std::string>, destination> destinations_;
  std::vector<entry> new_rounds_; // of loops; they are new work each time
};

/// Adds or replaces a member of a JSON object. `value` is JSON.
std::string with_member(std::string_view object, std::string_view name,
                        std::string_view value);
/// Sets `lineage_header` in a push item or a timer operation.
std::string with_lineage(std::string_view operation, const std::string& value);

} // namespace queen::sdk
