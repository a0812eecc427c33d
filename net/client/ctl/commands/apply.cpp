// `queenctl apply`. Applying a file a second time changes nothing.

#include "net/client/ctl/commands/popping.hpp"
#include "net/client/ctl/commands/queue_document.hpp"
#include "net/client/ctl/commands/seeking.hpp"
#include "net/client/ctl/yaml.hpp"

#include <fmt/format.h>

#include <set>

namespace queen::ctl {

int apply(job& j);

namespace {

struct group_document {
  std::string name;
  std::string queue;
  std::string start_text; // as written in the file
  std::optional<moment> start;
  std::string where;
  bool conflation = false;
};

/// Every document is validated before the first one is applied.
struct manifest {
  std::vector<json> queues; // bodies of POST /api/v1/configure
  std::vector<group_document> groups;
  size_t documents = 0;
};

group_document read_group(const json_value& document,
                          const std::string& place) {
  reject_unknown_keys(document, "kind name queue seek-to where conflation",
                      place);
  group_document group;
  group.name = required_name(document, "name", place);
  group.queue = required_name(document, "queue", place);
  group.where = client::text_at(document, "where");
  if (auto flag = client::find(document, "conflation"); flag && !flag->IsBool())
    throw stop{exit_code::mistake,
               place + ": conflation must be true or false."};
  group.conflation = client::flag_at(document, "conflation");
  if (!client::find(document, "seek-to"))
    return group;
  group.start_text = client::text_at(document, "seek-to");
  group.start = read_moment(group.start_text, wall_clock());
  if (!group.start)
    throw stop{exit_code::mistake,
               fmt::format("{}: seek-to is {}, not \"{}\".", place,
                           accepted_moments, group.start_text)};
  return group;
}

void add_document(manifest& all, const json_value& document) {
  auto place = fmt::format("Document {}", ++all.documents);
  auto kind = client::text_at(document, "kind");
  if (kind == "Queue" || (kind.empty() && is_queue_description(document)))
    all.queues.push_back(configure_body(document, place));
  else if (kind == "ConsumerGroup")
    all.groups.push_back(read_group(document, place));
  else
    throw stop{exit_code::mistake,
               fmt::format("{} is of kind \"{}\"; known are Queue and "
                           "ConsumerGroup.",
                           place, kind)};
}

/// Nothing if the queue does not exist.
std::optional<json> find_queue(job& j, const std::string& name) {
  auto response =
    j.server().get(client::path({"/api/v1/resources/queues/", name}));
  if (response.status == 404)
    return std::nullopt;
  return j.accept(response).body;
}

void report_applied(job& j, const std::string& text) {
  j.out.line((j.in.on("dry-run") ? "[dry-run] " : "applied ") + text);
}

void apply_queue(job& j, const json& body) {
  auto name = client::text_at(body, "queue");
  auto before = find_queue(j, name);
  auto after = j.in.on("dry-run") ? predict_queue(before ? *before : body, body)
                                  : j.post("/api/v1/configure", body).body;
  std::string changes = "created";
  if (before)
    changes = describe_changes(*before, after, body);
  else if (!body["options"].ObjectEmpty())
    changes += " with " + client::write_json(body["options"]);
  report_applied(j, fmt::format("queue \"{}\": {}", name, changes));
}

void create_group(job& j, const group_document& group) {
  auto& start = group.start;
  // A seek leaves filter and conflation to the group's first pop, so it is
  // preferred. It is refused while the queue has no partitions.
  if (start && group.where.empty() && !group.conflation) {
    auto response = j.server().post(
      client::path({"/api/v1/consumer-groups/", group.name, "/queues/",
                    group.queue, "/seek"}),
      start->end ? R"({"toEnd":true})"
                 : fmt::format(R"({{"timestamp":"{}"}})", start->iso()));
    if (response.status != 404) {
      j.accept(response);
      return;
    }
  }
  // A pop of a partition that does not exist subscribes and leases nothing.
  pop_call subscribe;
  subscribe.queue = group.queue;
  subscribe.partition = "queenctl-apply-" + client::new_idempotency_key();
  subscribe.group = group.name;
  subscribe.conflation = group.conflation;
  if (start && (start->end || start->at == 0))
    subscribe.start_mode = start->end ? "new" : "all";
  else if (start)
    subscribe.start_from = start->iso();
  auto request = request_of(subscribe, milliseconds{0});
  request.target = client::query{request.target}.add("where", group.where);
  j.ask(std::move(request));
}

void apply_group(job& j, const group_document& group) {
  auto subject = fmt::format("group \"{}\" on \"{}\"", group.name, group.queue);
  if (group_exists(j, group.name, group.queue))
    return report_applied(j, subject + ": unchanged, it exists already");
  if (!j.in.on("dry-run"))
    create_group(j, group);
  report_applied(j, subject + (group.start ? " to " + group.start_text : "") +
                      ": created");
}

} // namespace

int apply(job& j) {
  if (!j.in.given("file"))
    throw stop{exit_code::mistake, "apply needs -f with a file, - for stdin."};
  manifest all;
  for (auto& file : j.in.texts("file"))
    for (auto& document : read_yaml(read_file(file), file)) {
      if (!document.IsArray())
        add_document(all, document);
      else
        for (auto& element : document.GetArray())
          add_document(all, element);
    }
  if (all.documents == 0)
    return j.nothing_to_do("The input has no documents; nothing was applied.");
  std::set<std::string> queues;
  for (auto& body : all.queues)
    queues.insert(client::text_at(body, "queue"));
  for (auto& group : all.groups)
    if (queues.insert(group.queue).second && !find_queue(j, group.queue))
      throw stop{exit_code::mistake,
                 fmt::format("Group \"{}\" reads the queue \"{}\", which is "
                             "neither in the file nor on {}.",
                             group.name, group.queue, j.server_name())};
  j.note_server();
  for (auto& body : all.queues)
    apply_queue(j, body);
  for (auto& group : all.groups)
    apply_group(j, group);
  return 0;
}

} // namespace queen::ctl
