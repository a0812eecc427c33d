// The `topology` and `workers` commands: the application's pipeline, as the
// broker observes it in committed transactions.

#include "net/ctl/command_context.hpp"

#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include <map>

namespace queen::ctl {

namespace {

/// Queues and consumer groups as nodes, independent of the diagram's syntax.
struct diagram {
  struct node {
    std::string label;
    bool is_queue = false;
    bool is_bottleneck = false;
  };
  struct edge {
    size_t from, to; // indexes into `nodes`
    std::string label;
    bool is_timer = false;
  };
  std::vector<node> nodes;
  std::vector<edge> edges;
};

std::string rate_at(const json_value& row, std::string_view field) {
  return fmt::format("{:.1f}/s", client::number_at(row, field));
}

bool is_bottleneck(const json_value& topology, const std::string& queue,
                   const std::string& group) {
  return client::text_at(topology, "bottleneck.queue") == queue &&
         client::text_at(topology, "bottleneck.group") == group;
}

diagram diagram_of(const json_value& topology) {
  diagram graph;
  // By queue and group; a queue's own node has no group.
  std::map<std::pair<std::string, std::string>, size_t> indexes;
  auto node = [&](const std::string& queue, const std::string& group = "") {
    auto [entry, is_new] = indexes.try_emplace({queue, group}, indexes.size());
    if (is_new)
      graph.nodes.push_back({group.empty() ? queue : group, group.empty(),
                             is_bottleneck(topology, queue, group)});
    return entry->second;
  };
  for (auto& row : client::list_at(topology, "queues").GetArray())
    node(client::text_at(row, "name"));
  for (auto& row : client::list_at(topology, "groups").GetArray()) {
    auto queue = client::text_at(row, "queue");
    graph.edges.push_back(
      {node(queue), node(queue, client::text_at(row, "group")),
       fmt::format("{}, lag {}", rate_at(row, "ackedPerSecond"),
                   client::text_at(row, "lag"))});
  }
  for (auto& row : client::list_at(topology, "edges").GetArray())
    graph.edges.push_back(
      {node(client::text_at(row, "from"), client::text_at(row, "group")),
       node(client::text_at(row, "to")), rate_at(row, "perSecond"),
       client::text_at(row, "kind") == "timer"});
  return graph;
}

void print_dot(output& out, const diagram& graph) {
  out.line("digraph pipeline {");
  out.line("  rankdir=LR;");
  size_t index = 0;
  for (auto& node : graph.nodes)
    out.line(fmt::format(
      R"(  n{} [label="{}", shape={}{}];)", index++,
      absl::StrReplaceAll(node.label, {{"\\", "\\\\"}, {"\"", "\\\""}}),
      node.is_queue ? "cylinder" : "box",
      node.is_bottleneck ? ", color=red" : ""));
  for (auto& edge : graph.edges)
    out.line(fmt::format(R"(  n{} -> n{} [label="{}"{}];)", edge.from, edge.to,
                         edge.label, edge.is_timer ? ", style=dashed" : ""));
  out.line("}");
}

void print_mermaid(output& out, const diagram& graph) {
  out.line("flowchart LR");
  size_t index = 0;
  for (auto& node : graph.nodes) {
    auto label = absl::StrReplaceAll(node.label, {{"#", "#35;"},
                                                  {"\"", "#34;"},
                                                  {"<", "#60;"},
                                                  {"&", "#38;"},
                                                  {"`", "#96;"}});
    out.line(node.is_queue ? fmt::format(R"--(  n{}[("{}")])--", index, label)
                           : fmt::format(R"(  n{}["{}"])", index, label));
    if (node.is_bottleneck)
      out.line(fmt::format("  style n{} stroke:red", index));
    ++index;
  }
  for (auto& edge : graph.edges)
    out.line(fmt::format(R"(  n{} {}|"{}"| n{})", edge.from,
                         edge.is_timer ? "-.->" : "-->", edge.label, edge.to));
}

/// One row per consumer group, with the queues that it writes to.
void print_stages(output& out, json& topology) {
  std::map<std::pair<std::string, std::string>, std::string> outputs;
  for (auto& edge : client::list_at(topology, "edges").GetArray()) {
    auto& list =
      outputs[{client::text_at(edge, "from"), client::text_at(edge, "group")}];
    list +=
      fmt::format("{}{} {}{}", list.empty() ? "" : ", ",
                  client::text_at(edge, "to"), rate_at(edge, "perSecond"),
                  client::text_at(edge, "kind") == "timer" ? " (timer)" : "");
  }
  auto& allocator = topology.GetAllocator();
  auto rows = client::copy(client::list_at(topology, "groups"), allocator);
  for (auto& row : rows.GetArray())
    client::set(
      row, "outputs",
      outputs[{client::text_at(row, "queue"), client::text_at(row, "group")}],
      allocator);
  out.list(rows, {{"QUEUE", "queue"},
                  {"CG", "group"},
                  {"ACKED/S", "ackedPerSecond", column::number},
                  {"LAG", "lag", column::number},
                  {"WORKERS", "workers", column::number},
                  {"DEAD", "deadLetters", column::number},
                  {"WRITES TO", "outputs"}});
  if (auto bottleneck = client::find(topology, "bottleneck"))
    out.line(fmt::format("Bottleneck: {} on {}. {}",
                         client::text_at(*bottleneck, "group"),
                         client::text_at(*bottleneck, "queue"),
                         client::text_at(*bottleneck, "message")));
}

void warn_if_incomplete(output& out, const json_value& response) {
  if (auto& missing = client::list_at(response, "nodesMissing");
      !missing.Empty())
    out.warn("the counts of these nodes are missing: " +
             client::write_json(missing));
  if (client::flag_at(response, "truncated"))
    out.warn("the result is incomplete because a limit was reached");
}

int show_topology(command_context& ctx) {
  client::query target{"/api/v1/topology"};
  auto response = ctx.get(target.add("namespace", ctx.args.text("namespace")));
  warn_if_incomplete(ctx.out, response.body);
  auto syntax = ctx.args.text("diagram");
  if (syntax == "dot")
    print_dot(ctx.out, diagram_of(response.body));
  else if (syntax == "mermaid")
    print_mermaid(ctx.out, diagram_of(response.body));
  else if (ctx.out.is_table())
    print_stages(ctx.out, response.body);
  else
    ctx.out.object(response.body, {}, response.text);
  return 0;
}

int list_workers(command_context& ctx) {
  client::query target{"/api/v1/workers"};
  target.add("queue", ctx.args.positional(0))
    .add("group", ctx.args.text("cg"))
    .add("limit", ctx.args.text("limit"));
  auto response = ctx.get(target);
  warn_if_incomplete(ctx.out, response.body);
  ctx.out.list(client::list_at(response.body, "workers"),
               {{"QUEUE", "queue"},
                {"CG", "group"},
                {"WORKER", "name"},
                {"ADDRESS", "address"},
                {"LEASES", "leases", column::number},
                {"ACKED/S", "ackedPerSecond", column::number},
                {"FAILED", "failed", column::number},
                {"OLDER SDK", "olderSdk"},
                {"LAST SEEN", "lastSeenAt", column::time},
                {"LAST ERROR", "lastError", column::prose, true}},
               response.text);
  return 0;
}

} // namespace

std::vector<command> topology_commands() {
  return {
    {.name = "topology",
     .help = "Show which consumer groups feed which queues, and the bottleneck",
     .flags = {{"namespace", flag_type::text, "Filter by namespace"},
               {"diagram", flag_type::text, "Print the graph in this syntax",
                "", 0, "", "dot mermaid"}},
     .run = &show_topology,
     .details = "queenctl topology --diagram dot | dot -Tsvg > pipeline.svg"},
    {.name = "workers",
     .help = "List the workers that have popped recently",
     .arguments = "[queue]",
     .flags = {{"cg", flag_type::group, "Filter by consumer group", "", 0,
                "group"},
               {"limit", flag_type::number, "Maximum number of results",
                "200"}},
     .run = &list_workers,
     .any_level = true},
  };
}

} // namespace queen::ctl
