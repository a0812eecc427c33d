#include "net/api/queues/configure.hpp"

#include "actors/domain/feature_levels.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

namespace queen::net {

namespace {

using domain::queue_options;

constexpr int64_t any_number = UINT32_MAX;

// The largest whole number that every JSON parser keeps exact.
constexpr int64_t exact_integer_max = (int64_t{1} << 53) - 1;

/// One queue option. Exactly one of the pointers is set.
struct option_spec {
  std::string_view name;
  uint32_t queue_options::*number = nullptr;
  bool queue_options::*flag = nullptr;
  int64_t min = 0;
  int64_t max = seconds_max;
  std::string_view unit = "seconds";
  double queue_options::*real = nullptr;
  uint64_t queue_options::*size = nullptr;
  bool allows_zero = false; // below `min`, to turn the option off
};

constexpr option_spec option_specs[] = {
  // A lease of zero length would redeliver a message forever.
  {"leaseTime", &queue_options::lease_time, nullptr, 1},
  {"retryLimit", &queue_options::retry_limit, nullptr, 0,
   domain::no_retry_limit, ""},
  {"deliveryLimit", &queue_options::delivery_limit, nullptr, 0, any_number, ""},
  {"deadLetterQueue", nullptr, &queue_options::dead_letter_queue},
  {"dlqAfterMaxRetries", nullptr, &queue_options::dlq_after_max_retries},
  {"dedupWindowSeconds", &queue_options::dedup_window_seconds},
  {"delayedProcessing", &queue_options::delayed_processing},
  {"windowBuffer", &queue_options::window_buffer},
  {"retentionEnabled", nullptr, &queue_options::retention_enabled},
  {"retentionSeconds", &queue_options::retention_seconds},
  {"completedRetentionSeconds", &queue_options::completed_retention_seconds},
  {"maxWaitTimeSeconds", &queue_options::max_wait_time_seconds},
  {"encryptionEnabled", nullptr, &queue_options::encryption_enabled},
  {"retryDelay", &queue_options::retry_delay, nullptr, 0, domain::week_ms,
   "milliseconds"},
  {.name = "unordered", .flag = &queue_options::unordered},
  {.name = "idlePartitionSeconds",
   .number = &queue_options::idle_partition_seconds,
   .min = 60,
   .allows_zero = true},
  {.name = "retryBackoff",
   .min = 1,
   .max = 10,
   .real = &queue_options::retry_backoff},
  {"retryDelayMax", &queue_options::retry_delay_max, nullptr, 0,
   domain::week_ms, "milliseconds"},
  {.name = "retryJitter", .max = 1, .real = &queue_options::retry_jitter},
  {.name = "maxStoredBytes",
   .min = 1 << 20,
   .max = exact_integer_max,
   .unit = "bytes",
   .size = &queue_options::max_stored_bytes,
   .allows_zero = true},
};

struct removed_option {
  std::string_view name, advice;
};

constexpr removed_option removed_options[] = {
  {"priority", "for priorities, set a flow policy"},
  {"ttl", "to delete old messages, set retentionSeconds"},
  {"maxSize", "to limit a queue, set maxStoredBytes"},
  {"maxQueueSize", "to limit a queue, set maxStoredBytes"},
  {"minPopWaitTime", "to collect larger batches, set windowBuffer"},
  {"retentionSinkHold", "completedRetentionSeconds waits for every group"},
  {"retentionSinkHoldMaxSeconds", "retentionSeconds limits that wait"}};

/// An option may appear inside `options` or at the top level. `options` takes
/// precedence.
class option_sources {
public:
  option_sources(json_value root, std::optional<json_value> options)
    : top_level_(root, {}) {
    if (options && options->is(json_kind::object))
      nested_.emplace(*options, json_path{"options"});
  }
  bool is_nested(std::string_view name) const {
    return nested_ && nested_->any(name);
  }
  fields& source_of(std::string_view name) {
    return is_nested(name) ? *nested_ : top_level_;
  }
  /// Empty if all options are valid.
  std::string problem() const {
    return nested_ && nested_->failed() ? nested_->first_problem().message
                                        : top_level_.first_problem().message;
  }

private:
  fields top_level_;
  std::optional<fields> nested_;
};

double read_fraction(fields& in, const option_spec& spec, json_value value) {
  const auto number = value.number().value_or(domain::number{false, 0, -1});
  const auto real =
    number.integral ? static_cast<double>(number.integer) : number.real;
  if (real >= static_cast<double>(spec.min) &&
      real <= static_cast<double>(spec.max))
    return real;
  in.fail(spec.name,
          fmt::format("must be a number from {} to {}", spec.min, spec.max));
  return 0;
}

double read_zero_or_integer(fields& in, const option_spec& spec,
                            json_value value) {
  const auto number = value.integer().value_or(-1);
  if (number == 0 || (number >= spec.min && number <= spec.max))
    return static_cast<double>(number);
  in.fail(spec.name,
          integer_range_message(spec.min, spec.max, spec.unit) + ", or 0");
  return 0;
}

/// `real` is used only where `number` cannot be.
void set_value(domain::option_change& change, double value) {
  if (value == std::floor(value) && value <= UINT32_MAX)
    change.number = static_cast<uint32_t>(value);
  else
    change.real = value;
}

void read_option(option_sources& sources, const option_spec& spec,
                 const limits& bounds, domain::configure_queue& out) {
  auto& in = sources.source_of(spec.name);
  auto value = in.any(spec.name);
  if (!value)
    return;
  domain::option_change change;
  change.name = spec.name;
  if (value->is(json_kind::null)) {
    change.reset = true;
  } else if (spec.flag) {
    change.number = in.optional_boolean(spec.name).value_or(false) ? 1 : 0;
    if (spec.flag == &queue_options::encryption_enabled && change.number == 1 &&
        !bounds.encrypts)
      in.fail(spec.name,
              "requires QUEEN_ENCRYPTION_KEY, which is not set on this node");
  } else if (spec.real) {
    set_value(change, read_fraction(in, spec, *value));
  } else if (spec.allows_zero) {
    set_value(change, read_zero_or_integer(in, spec, *value));
  } else {
    auto number = in.optional_integer(spec.name, spec.min, spec.max, spec.unit);
    change.number = static_cast<uint32_t>(number.value_or(0));
  }
  out.options.push_back(std::move(change));
}

/// Inside `options`, null and "" clear the label. At the top level they are
/// ignored, because many clients always send them.
void read_label(option_sources& sources, std::string_view name,
                const limits& bounds, std::optional<std::string>& out) {
  auto& in = sources.source_of(name);
  if (!in.any(name))
    return;
  auto label = in.optional_text(name).value_or(std::string{});
  in.check_length(name, label, bounds.name_bytes_max);
  if (is_dot_segment(label))
    in.fail(name, dot_segment_message);
  if (!label.empty() || sources.is_nested(name))
    out = std::move(label);
}

void read_mode(format_level level, fields& in, domain::configure_queue& out) {
  auto mode = in.optional_text("mode").value_or("merge");
  const bool can_define = level >= feature::lossless_groups;
  out.is_definition = can_define && mode == "define";
  if (mode != "merge" && mode != "replace" && mode != "create" &&
      !out.is_definition)
    in.fail("mode", can_define ? "must be merge, replace, create or define"
                               : "must be merge, replace or create");
  out.replace = mode == "replace";
  out.create_only = mode == "create";
}

parsed<domain::configure_queue> parse_configure(const request_context& request,
                                                const limits& bounds) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  domain::configure_queue out;
  out.tenant = request.tenant;
  out.lacks_admin_role = lacks_admin_role(request);
  out.queue = in.required_text("queue");
  in.check_name("queue", out.queue, bounds.name_bytes_max);
  read_mode(request.level, in, out);
  auto options = in.any("options");
  if (options && !options->is(json_kind::object) &&
      !options->is(json_kind::null))
    in.fail("options", "must be an object, not " +
                         std::string{describe_kind(options->kind())});
  TRY(in.status());
  option_sources sources{body, options};
  for (const auto& spec : option_specs)
    read_option(sources, spec, bounds, out);
  for (const auto& [name, advice] : removed_options)
    if (auto& source = sources.source_of(name);
        source.any(name) && request.level >= feature::no_inert_options)
      source.fail(name, fmt::format("never had an effect, and must be removed; "
                                    "{}",
                                    advice));
  read_label(sources, "namespace", bounds, out.name_space);
  read_label(sources, "task", bounds, out.task);
  if (auto problem = sources.problem(); !problem.empty())
    return error_response(errc::bad_option, problem);
  return out;
}

/// One text for each option that differs from its default but has no effect.
std::vector<std::string> option_warnings(const queue_options& options) {
  const queue_options defaults;
  std::vector<std::string> out;
  for (const auto& spec : option_specs) {
    if (!spec.number || options.*spec.number == defaults.*spec.number)
      continue;
    const std::string name{spec.name};
    if (!options.retention_enabled &&
        (spec.number == &queue_options::retention_seconds ||
         spec.number == &queue_options::completed_retention_seconds))
      out.push_back(name + " has no effect unless retentionEnabled is true");
    if (spec.number == &queue_options::idle_partition_seconds &&
        options.max_wait_time_seconds == 0 &&
        (!options.retention_enabled ||
         (options.retention_seconds == 0 &&
          options.completed_retention_seconds == 0)))
      out.push_back(name + " has no effect without retention");
  }
  if (options.retry_delay != 0 && options.retry_delay_max == 0)
    out.emplace_back("retryDelay has no effect while retryDelayMax is 0: "
                     "failed messages are redelivered at once");
  return out;
}

bool disables_encryption(const domain::configure_queue& command) {
  return std::any_of(
    command.options.begin(), command.options.end(), [](auto& change) {
      return change.name == "encryptionEnabled" && change.number == 0;
    });
}

http_response render_configure(const domain::configure_queue& command,
                               const domain::configure_reply& reply) {
  const auto& queue = reply.queue;
  json_writer out{1024};
  out.begin_object()
    .boolean("configured", true)
    .digits("queueId", queue.id)
    .null("partitionId")
    .text("queue", queue.name)
    .text("namespace", queue.name_space)
    .text("task", queue.task)
    .text("storage", "segments")
    .key("options");
  write_options(out, queue.options);
  if (reply.created)
    out.boolean("created", *reply.created);
  auto warnings = option_warnings(queue.options);
  if (queue.options.encryption_enabled && disables_encryption(command) &&
      reply.created.value_or(true))
    warnings.emplace_back("encryptionEnabled: false has no effect, because "
                          "encryption is enabled for all data");
  if (!warnings.empty()) {
    out.key("warnings").begin_array();
    for (const auto& warning : warnings)
      out.text(warning);
    out.end_array();
  }
  out.end_object();
  return {200, out.take(), {}};
}

constexpr std::string_view configure_schemas = R"(
QueueOptions = {
  leaseTime: int "the lease duration in seconds"
  retryLimit: int "retries before a message is dead-lettered; 2147483647: no
    limit"
  retryDelay: int "milliseconds before a failed message is redelivered"
  deliveryLimit: int
  deadLetterQueue: bool "stores dead letters; they are skipped only if
    dlqAfterMaxRetries is also false"
  dlqAfterMaxRetries: bool
  dedupWindowSeconds: int
  delayedProcessing: int "seconds before a message can be delivered"
  windowBuffer: int "seconds for which the oldest message waits, so that later
    ones join its batch"
  retentionEnabled: bool
  retentionSeconds: int
  completedRetentionSeconds: int
  maxWaitTimeSeconds: int
  encryptionEnabled: bool
  namespace?: text
  task?: text
  unordered: bool "every message gets its own partition"
  idlePartitionSeconds: int "removes empty partitions after this time; 0: never"
  retryBackoff: number "the factor between successive retry delays"
  retryDelayMax: int "the longest retry delay in milliseconds"
  retryJitter: number "the share of a retry delay that may be taken off"
  maxStoredBytes: int "pushes are rejected at this size; 0: no limit"
}
)";

constexpr route configure_routes[] = {
  {"POST",
   "/api/v1/configure",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_configure, &render_configure>,
   {.id = "configureQueue",
    .summary = "Creates a queue, or changes its options",
    .body = R"({
     queue: text
     options?: QueueOptions | {*: any} | null "members of QueueOptions; null resets an option"
     namespace?: text | null
     task?: text | null
     mode?: 'merge' | 'replace' | 'create' | 'define' | null "replace also resets omitted options; create leaves an existing queue unchanged; define applies only the options that differ from earlier definitions"
     leaseTime?: any
     retryLimit?: any})",
    .responses = R"(200: {
     configured: bool
     queueId: digits
     partitionId: null "always null"
     queue: text
     namespace: text
     task: text
     storage: text
     options: QueueOptions
     created?: bool "with mode create: whether this request created the queue"
     warnings?: [text] "options that are set but have no effect"})"}},
};

} // namespace

void write_options(json_writer& out, const queue_options& options) {
  out.begin_object();
  for (const auto& spec : option_specs)
    if (spec.flag)
      out.boolean(spec.name, options.*spec.flag);
    else if (spec.real)
      out.raw(spec.name, fmt::to_string(options.*spec.real));
    else if (spec.size)
      out.number(spec.name, options.*spec.size);
    else
      out.number(spec.name, options.*spec.number);
  out.end_object();
}

resource configure_resource() {
  return {configure_routes, configure_schemas};
}

} // namespace queen::net
