#include "actors/tenant_group/audit_events.hpp"

#include "actors/tenant_group/option_fields.hpp"
#include "actors/tenant_group/queue_table.hpp"
#include "config/json/json_writer.hpp"

#include <fmt/format.h>

namespace queen::actors {

using namespace domain;
using events::event;

namespace {

/// Collects changed fields as two JSON objects and a line of text.
class differences {
public:
  explicit differences(bool with_old) : with_old_(with_old) {
    before_.begin_object();
    after_.begin_object();
  }

  void option(const option_field& field, const queue_options& old,
              const queue_options& current) {
    if (field.flag)
      value(field.name, old.*field.flag, current.*field.flag);
    else if (field.real)
      value(field.name, old.*field.real, current.*field.real);
    else if (field.size)
      value(field.name, old.*field.size, current.*field.size);
    else
      value(field.name, old.*field.number, current.*field.number);
  }
  void label(std::string_view name, const std::string& old,
             const std::string& current) {
    if (old == current)
      return;
    add(name, old.empty() ? "\"\"" : old, current.empty() ? "\"\"" : current);
    before_.text(old);
    after_.text(current);
  }

  bool empty() const { return line_.empty(); }
  void write_to(event& out) {
    before_.end_object();
    after_.end_object();
    if (with_old_)
      out.before = before_.take();
    out.after = after_.take();
    out.text += line_;
  }

private:
  void value(std::string_view name, bool old, bool current) {
    if (old == current)
      return;
    add(name, old ? "true" : "false", current ? "true" : "false");
    before_.boolean(old);
    after_.boolean(current);
  }
  template <class Number>
  void value(std::string_view name, Number old, Number current) {
    if (old == current)
      return;
    add(name, fmt::to_string(old), fmt::to_string(current));
    before_.raw(fmt::to_string(old));
    after_.raw(fmt::to_string(current));
  }
  void add(std::string_view name, const std::string& old,
           const std::string& current) {
    before_.key(name);
    after_.key(name);
    line_ += line_.empty() ? "" : ", ";
    line_.append(name).append(" ");
    if (with_old_)
      line_ += old + " → ";
    line_ += current;
  }

  bool with_old_;
  json_writer before_, after_;
  std::string line_;
};

std::string json_object_with(const char* name, std::string_view value) {
  return json_writer{}.begin_object().text(name, value).end_object().take();
}

template <class Call>
event new_event(const Call& command, const char* kind) {
  event out;
  out.kind = kind;
  out.principal = command.principal;
  return out;
}

std::string target_of(const move_group& command) {
  if (command.offset)
    return "to offset " + std::to_string(*command.offset);
  if (command.to == group_target::time)
    return "to " + to_iso(command.at);
  return "to the end";
}

} // namespace

std::optional<event> to_audit_event(const configure_queue& command,
                                    const std::optional<queue_record>& before,
                                    const queue_record& after,
                                    format_level level) {
  auto old = before.value_or(queue_record{});
  if (!before) {
    queue_record named;
    named.name = after.name;
    label_from_name(named);
    old.name_space = named.name_space;
    old.task = named.task;
    old.options = queue_table{level}.ensure({}, after.name, 0).record.options;
  }
  differences changes{before.has_value()};
  for (auto& field : option_fields)
    changes.option(field, old.options, after.options);
  changes.label("namespace", old.name_space, after.name_space);
  changes.label("task", old.task, after.task);
  if (before && changes.empty())
    return std::nullopt;
  auto out = new_event(command, "configured");
  out.queue = command.queue;
  if (!before)
    out.text = changes.empty() ? "created" : "created with ";
  changes.write_to(out);
  return out;
}

event to_audit_event(const enable_encryption& command) {
  auto out = new_event(command, "encryption");
  out.text = "encryption enabled for all data";
  return out;
}

event to_audit_event(const delete_queue& command) {
  auto out = new_event(command, "deleted");
  out.queue = command.queue;
  out.text = "queue deleted";
  return out;
}

event to_audit_event(const move_group& command) {
  bool leaves = command.to == group_target::nowhere;
  auto out = new_event(
    command, leaves && !command.keeps_subscription ? "deleted" : "moved");
  out.group = command.group;
  out.queue = command.queue.value_or("");
  if (!leaves)
    out.text = "moved " + target_of(command);
  else if (command.keeps_subscription)
    out.text = "restarts at the start of its subscription";
  else
    out.text = "group deleted";
  if (command.partition)
    out.text += " in partition " + *command.partition;
  return out;
}

event to_audit_event(const subscribe_group& command) {
  auto out = new_event(command, "subscribed");
  out.group = command.group;
  if (command.queue) {
    out.queue = *command.queue;
    out.text = "another filter";
    out.after = json_object_with("where", command.where);
  } else {
    out.text = "new partitions are read from " + to_iso(command.from) + " on";
  }
  return out;
}

event to_audit_event(const pause_group& command) {
  auto out = new_event(command, command.paused ? "paused" : "resumed");
  out.group = command.group;
  out.queue = command.queue;
  out.text = command.paused ? "gets nothing until it goes on" : "goes on";
  return out;
}

event to_audit_event(const set_flow& command,
                     const std::optional<flow_policy>& before) {
  auto out = new_event(command, "flow");
  out.group = command.group;
  out.queue = command.queue;
  out.text = !command.policy ? "flow policy removed"
             : before        ? "flow policy changed"
                             : "flow policy set";
  if (before)
    out.before = to_json(*before);
  if (command.policy)
    out.after = to_json(*command.policy);
  return out;
}

event to_audit_event(const transaction& command, const timer_op& fired) {
  auto out = new_event(command, "fired");
  out.queue = fired.queue;
  out.text = "timer " + fired.timer_key + " fired by hand";
  return out;
}

} // namespace queen::actors
