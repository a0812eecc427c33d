#include "net/http/api/configure.hpp"

#include "net/http/api/fields.hpp"

#include <algorithm>

namespace queen::net {

namespace {

using domain::queue_options;

constexpr int64_t any_number = UINT32_MAX;

// Longer ones are cut.
constexpr int64_t pop_wait_ms_max = 60000;
constexpr int64_t week_ms = 7ll * 86400 * 1000;

/// One option of the spec's table. `number` or `flag` is where it lives.
struct option {
  std::string_view name;
  uint32_t queue_options::*number = nullptr;
  bool queue_options::*flag = nullptr;
  int64_t min = 0;
  int64_t max = seconds_max;
  std::string_view unit = "seconds";
  std::string queue_options::*text = nullptr;
};

constexpr option table[] = {
  // A lease of no length would hand a message out for ever.
  {"leaseTime", &queue_options::lease_time, nullptr, 1},
  {"retryLimit", &queue_options::retry_limit, nullptr, 0, seconds_max, ""},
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
  {"priority", &queue_options::priority, nullptr, 0, any_number, ""},
  {"retryDelay", &queue_options::retry_delay, nullptr, 0, week_ms,
   "milliseconds"},
  {"ttl", &queue_options::ttl},
  {"maxSize", &queue_options::max_size, nullptr, 0, any_number, ""},
  {"maxQueueSize", &queue_options::max_queue_size, nullptr, 0, any_number, ""},
  {"minPopWaitTime", &queue_options::min_pop_wait_time, nullptr, INT64_MIN,
   INT64_MAX, ""},
  {"retentionSinkHold", nullptr, nullptr, 0, 0, "",
   &queue_options::retention_sink_hold},
  {"retentionSinkHoldMaxSeconds",
   &queue_options::retention_sink_hold_max_seconds},
};

/// Accepted and echoed for clients that set them.
constexpr std::string_view inert_options[] = {"priority",
                                              "ttl",
                                              "maxSize",
                                              "maxQueueSize",
                                              "minPopWaitTime",
                                              "retentionSinkHold",
                                              "retentionSinkHoldMaxSeconds"};

/// Options stand in `options`, or beside it, and then `options` wins.
class option_places {
public:
  option_places(json_value root, std::optional<json_value> options)
    : beside_(root, {}) {
    if (options && options->is(json_kind::object))
      inside_.emplace(*options, place{"options"});
  }
  bool inside(std::string_view name) const {
    return inside_ && inside_->any(name);
  }
  fields& of(std::string_view name) {
    return inside(name) ? *inside_ : beside_;
  }
  /// Empty: no option is wrong.
  std::string wrong() const {
    return inside_ && inside_->failed() ? inside_->why().message
                                        : beside_.why().message;
  }

private:
  fields beside_;
  std::optional<fields> inside_;
};

void read_option(option_places& places, const option& known,
                 const limits& bounds, domain::configure_queue& out) {
  auto& in = places.of(known.name);
  auto value = in.any(known.name);
  if (!value)
    return;
  domain::option_change change;
  change.name = known.name;
  if (value->is(json_kind::null)) {
    change.reset = true;
  } else if (known.text) {
    change.text = in.optional_text(known.name).value_or("");
    in.bound_text(known.name, change.text, bounds.name_bytes_max);
  } else if (known.flag) {
    change.number = in.optional_boolean(known.name).value_or(false) ? 1 : 0;
    if (known.flag == &queue_options::encryption_enabled &&
        change.number == 1 && !bounds.encrypts)
      in.fail(known.name,
              "needs QUEEN_ENCRYPTION_KEY, which this node has not");
  } else {
    auto number =
      in.optional_integer(known.name, known.min, known.max, known.unit);
    if (known.number == &queue_options::min_pop_wait_time && number)
      number = std::clamp<int64_t>(*number, 0, pop_wait_ms_max);
    change.number = static_cast<uint32_t>(number.value_or(0));
  }
  out.options.push_back(std::move(change));
}

/// In `options`, null and "" empty the label. Beside it they mean nothing: many
/// clients send them so.
void read_label(option_places& places, std::string_view name,
                const limits& bounds, std::optional<std::string>& out) {
  auto& in = places.of(name);
  if (!in.any(name))
    return;
  auto label = in.optional_text(name).value_or(std::string{});
  in.bound_text(name, label, bounds.name_bytes_max);
  if (is_lost_in_paths(label))
    in.fail(name, lost_in_paths);
  if (!label.empty() || places.inside(name))
    out = std::move(label);
}

void read_mode(fields& in, domain::configure_queue& out) {
  auto mode = in.optional_text("mode").value_or("merge");
  if (mode != "merge" && mode != "replace")
    in.fail("mode", "must be merge or replace");
  out.replace = mode == "replace";
}

} // namespace

parsed<domain::configure_queue> parse_configure(const http_call& call,
                                                const limits& bounds) {
  auto body = read_object(call);
  if (!body.problem.empty())
    return plain_error(errc::bad_body, body.problem);
  auto root = body.document->root();
  fields in{root, {}};
  domain::configure_queue out;
  out.tenant = call.tenant;
  out.queue = in.required_text("queue");
  in.bound_name("queue", out.queue, bounds.name_bytes_max);
  read_mode(in, out);
  auto options = in.any("options");
  if (options && !options->is(json_kind::object) &&
      !options->is(json_kind::null))
    in.fail("options", "must be an object, not " +
                         std::string{article_of(options->kind())});
  if (in.failed())
    return plain_error(errc::bad_request, in.why().message);
  option_places places{root, options};
  for (const auto& known : table)
    read_option(places, known, bounds, out);
  read_label(places, "namespace", bounds, out.name_space);
  read_label(places, "task", bounds, out.task);
  if (auto wrong = places.wrong(); !wrong.empty())
    return plain_error(errc::bad_option, wrong);
  return out;
}

void write_options(json_writer& out, const queue_options& options) {
  out.begin_object();
  for (const auto& known : table)
    if (known.flag)
      out.boolean(known.name, options.*known.flag);
    else if (known.text)
      out.text(known.name, options.*known.text);
    else
      out.number(known.name, options.*known.number);
  out.end_object();
}

/// One text for each option that differs from its default but has no effect.
static std::vector<std::string> option_warnings(const queue_options& options) {
  const queue_options defaults;
  std::vector<std::string> out;
  for (const auto& known : table) {
    const bool changed =
      known.text
        ? options.*known.text != defaults.*known.text
        : known.number && options.*known.number != defaults.*known.number;
    if (!changed)
      continue;
    const std::string name{known.name};
    if (std::count(std::begin(inert_options), std::end(inert_options),
                   known.name) > 0)
      out.push_back(name + " is stored but has no effect");
    if (!options.retention_enabled &&
        (known.number == &queue_options::retention_seconds ||
         known.number == &queue_options::completed_retention_seconds))
      out.push_back(name + " has no effect unless retentionEnabled is true");
  }
  return out;
}

rendered render_configure(const domain::configure_reply& reply) {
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
  if (const auto warnings = option_warnings(queue.options); !warnings.empty()) {
    out.key("warnings").begin_array();
    for (const auto& warning : warnings)
      out.text(warning);
    out.end_array();
  }
  out.end_object();
  return {200, out.take(), {}};
}

} // namespace queen::net
