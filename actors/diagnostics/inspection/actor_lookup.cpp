#include "actors/diagnostics/inspection/actor_lookup.hpp"

#include "actors/tenant_group/registry_query.hpp"

#include <algorithm>
#include <charconv>

namespace queen::actors {

namespace {

constexpr std::chrono::milliseconds lookup_timeout{1000};

/// Only actors that are loaded on demand can be passivated.
bool can_passivate(std::string_view kind) {
  constexpr std::string_view kinds[] = {"consumer-group", "label-group", "kv",
                                        "lease", "partition"};
  return std::ranges::contains(kinds, kind);
}

error no_such_actor() {
  return {errc::not_found, "no live actor of this node has this id"};
}

class lookup_task : public inspection_task {
public:
  lookup_task(inspected_node node, std::string id)
    : node_(std::move(node)), id_(std::move(id)) {}

protected:
  virtual void on_found(live_actor actor) = 0;
  virtual void on_missing() = 0;

private:
  void start() override {
    for (auto& actor : node_.core)
      if (actor.id == id_)
        return on_found(actor);
    auto parts = split_actor_id(id_);
    uint32_t group = 0;
    if (parts.size() < 2 || !parse_group(parts[1], group) ||
        group >= node_.groups.size())
      return on_missing();
    auto on_reply = bind_to_task<std::optional<live_actor>>(
      [task = std::static_pointer_cast<lookup_task>(shared_from_this())](
        auto actor) {
        if (!task->timed_out())
          actor ? task->on_found(std::move(*actor)) : task->on_missing();
      });
    caf::anon_send(
      node_.groups[group],
      registry_query{find_loaded{std::move(parts), std::move(on_reply)}});
  }

  static bool parse_group(const std::string& text, uint32_t& out) {
    auto end = text.data() + text.size();
    auto parsed = std::from_chars(text.data(), end, out);
    return parsed.ec == std::errc{} && parsed.ptr == end;
  }

  inspected_node node_;
  std::string id_;
};

class show_task : public lookup_task {
public:
  show_task(inspected_node node, std::string id,
            result_callback<result<inspected_actor>> on_done)
    : lookup_task(std::move(node), std::move(id)),
      on_done_(std::move(on_done)) {}

private:
  void on_found(live_actor actor) override {
    inspect({std::move(actor)}, true, [this](auto inspected) {
      if (inspected.empty())
        on_missing();
      else
        finish(std::move(inspected[0]));
    });
  }
  void on_missing() override { finish(no_such_actor()); }
  void on_timeout() override {
    finish(error{errc::timeout,
                 "the tenant group did not reply within a second; try again"});
  }
  void finish(result<inspected_actor> inspected) {
    on_done_(std::move(inspected));
    end();
  }

  result_callback<result<inspected_actor>> on_done_;
};

class passivate_task : public lookup_task {
public:
  passivate_task(inspected_node node, std::string id,
                 result_callback<result<void>> on_done)
    : lookup_task(std::move(node), std::move(id)),
      on_done_(std::move(on_done)) {}

private:
  void on_found(live_actor actor) override {
    if (!can_passivate(actor.kind))
      return finish(
        error{errc::actor_busy, "actors of this kind cannot be passivated"});
    request_passivation(actor, [this, actor](auto status) {
      if (status && status->active)
        return finish(error{errc::actor_busy, "the actor has work in flight"});
      await_exit(actor);
    });
  }
  // The tenant group stops the actor unless a message to it is in flight.
  void await_exit(const live_actor& actor) {
    inspect({actor}, false, [this, actor](auto alive) {
      if (alive.empty())
        return finish({});
      if (!timed_out())
        run_after(std::chrono::milliseconds{5},
                  [this, actor] { await_exit(actor); });
    });
  }
  void on_missing() override { finish(no_such_actor()); }
  void on_timeout() override {
    finish(error{errc::actor_busy,
                 "the actor did not stop within a second; try again"});
  }
  void finish(result<void> outcome) {
    on_done_(std::move(outcome));
    end();
  }

  result_callback<result<void>> on_done_;
};

} // namespace

void show_actor(inspected_node node, const std::string& id,
                result_callback<result<inspected_actor>> on_done) {
  auto& system = *node.system;
  inspection_task::launch(
    system,
    std::make_shared<show_task>(std::move(node), id, std::move(on_done)),
    lookup_timeout);
}

void passivate_actor(inspected_node node, const std::string& id,
                     result_callback<result<void>> on_done) {
  auto& system = *node.system;
  inspection_task::launch(
    system,
    std::make_shared<passivate_task>(std::move(node), id, std::move(on_done)),
    lookup_timeout);
}

} // namespace queen::actors
