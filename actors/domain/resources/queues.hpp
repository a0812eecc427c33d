// Commands that configure, delete and describe queues.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/domain/queue_options.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::domain {

/// One option of configure: absent keeps (merge), reset is an explicit null.
struct option_change {
  std::string name; // wire name, known to be one of the table's
  bool reset = false;
  uint32_t number = 0; // booleans as 0 and 1
  std::string text;
  double real = 0; // if not 0, a value that `number` cannot hold

  double value() const { return real != 0 ? real : number; }
};

struct configure_queue {
  uuid tenant;
  std::string queue;
  bool replace = false;
  std::optional<std::string> name_space, task; // "" resets
  std::vector<option_change> options;
  std::string principal;
  bool create_only = false; // an existing queue stays as it is
  /// The command may neither shorten retention nor turn encryption off.
  bool lacks_admin_role = false;
  /// The options are a program's definition of the queue. Only those that
  /// differ from its earlier definitions are applied.
  bool is_definition = false;
};
template <class Codec>
void describe(Codec& field, configure_queue& x) {
  field(x.tenant);
  field(x.queue);
  field(x.replace);
  field(x.name_space);
  field(x.task);
  field(x.options);
  field.since(5, x.principal);
  field.since(8, x.create_only);
  field.since(11, x.lacks_admin_role);
  field.since(11, x.is_definition);
}

struct configure_reply {
  queue_record queue;
  std::optional<bool> created = std::nullopt; // only for `create_only`
};
template <class Codec>
void describe(Codec& field, configure_reply& x) {
  field(x.queue);
  field.since(8, x.created);
}

struct delete_queue {
  uuid tenant;
  std::string queue;
  std::string principal;
};
template <class Codec>
void describe(Codec& field, delete_queue& x) {
  field(x.tenant);
  field(x.queue);
  field.since(5, x.principal);
}

struct delete_queue_reply {
  bool existed = false;
};
template <class Codec>
void describe(Codec& field, delete_queue_reply& x) {
  field(x.existed);
}

struct partition_counts {
  std::string name;
  partition_id id = 0;
  offset_t log_start = 0, next = 0;
  uint64_t pending = 0, processing = 0, completed = 0;
};
template <class Codec>
void describe(Codec& field, partition_counts& x) {
  field(x.name);
  field(x.id);
  field(x.log_start);
  field(x.next);
  field(x.pending);
  field(x.processing);
  field(x.completed);
}

struct queue_summary {
  queue_record queue;
  uint64_t partitions = 0, messages = 0;
  uint64_t pending = 0, processing = 0, completed = 0, dead_letter = 0;
  std::vector<partition_counts> detail; // describe_queue only, at most 1000
};
template <class Codec>
void describe(Codec& field, queue_summary& x) {
  field(x.queue);
  field(x.partitions);
  field(x.messages);
  field(x.pending);
  field(x.processing);
  field(x.completed);
  field(x.dead_letter);
  field(x.detail);
}

struct list_queues {
  static constexpr bool read_only = true;
  uuid tenant;
};
template <class Codec>
void describe(Codec& field, list_queues& x) {
  field(x.tenant);
}

struct list_queues_reply {
  std::vector<queue_summary> queues;
};
template <class Codec>
void describe(Codec& field, list_queues_reply& x) {
  field(x.queues);
}

struct describe_queue {
  static constexpr bool read_only = true;
  uuid tenant;
  std::string queue;
};
template <class Codec>
void describe(Codec& field, describe_queue& x) {
  field(x.tenant);
  field(x.queue);
}

struct describe_queue_reply {
  std::optional<queue_summary> queue;
};
template <class Codec>
void describe(Codec& field, describe_queue_reply& x) {
  field(x.queue);
}

} // namespace queen::domain
