// Clients write keys, messages and timers while two nodes archive. The shipped
// files must hold only committed entries, a restore to any entry must equal a
// replica at that entry or fail at a gap, and the history must add up to it.

#include "actors/domain/entry_header.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/node/archive/archive_restore.hpp"
#include "actors/node/directory_layout.hpp"
#include "actors/node/history/history_export.hpp"
#include "actors/query/queries.hpp"
#include "config/ensure.hpp"
#include "tests/sim/archive_bucket.hpp"
#include "tests/sim/workloads/restore_machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

#include <rapidjson/document.h>

namespace queen::sim {

namespace {

class archive_workload : public workload {
  using archive_catalog = persistence::archive_catalog;
  using row_map = std::map<std::string, std::string>;
  static constexpr const char* entity = "archived";

public:
  using workload::workload;

  void observe() override {
    committed_.resize(in_.groups());
    for (uint32_t group = 0; group < in_.groups(); ++group)
      in_.follow_log(group, [this, group](const domain::log_entry& entry) {
        committed_[group][in_.committed_index(group)] = entry;
      });
  }
  void prepare() override { keep_shipping(); }
  void start() override {
    write();
    write();
  }

  complaints check() override {
    const auto catalog = wait_for_archive();
    is_shipping_ = false;
    if (!catalog)
      return {catalog.reason().detail};
    const auto operations = bucket_.disk.operations();
    for (uint32_t group = 0; group < in_.groups(); ++group) {
      check_files(*catalog, group);
      if (in_.nodes() == 1 && !in_.at_node(1).archive_has_failed() &&
          catalog->ranges(group).size() > 1)
        fail("crashes alone have left a gap: " + catalog->describe_ranges());
    }
    for (int attempt = 0; attempt < 4; ++attempt)
      check_restore(*catalog);
    check_restore(with_lost_files(*catalog));
    check_history(*catalog);
    if (bucket_.disk.operations() != operations)
      fail("a restore or the history has written to the archive");
    return {};
  }

private:
  void fail(const std::string& problem) { in_.complain("archive: " + problem); }

  client write() {
    client_scope scope{*this};
    while (more()) {
      auto step = call(domain::request_kind::transaction);
      const auto id = fresh_name("step ");
      const auto value = '"' + id + '"';
      step.pushes.push_back(message(entity, entity, id, value));
      auto& put = step.kv.emplace_back();
      put.kind = below(4) ? domain::kv_op_kind::put : domain::kv_op_kind::erase;
      put.ns = entity;
      put.key = "archived/" + std::to_string(below(4));
      put.value = domain::slice::own(value);
      auto& timer = step.timers.emplace_back();
      timer.kind = below(4) ? domain::timer_op_kind::schedule
                            : domain::timer_op_kind::cancel;
      timer.queue = timer.partition = entity;
      timer.timer_key = std::to_string(below(6));
      timer.message_id = in_.fresh_uuid();
      timer.delay_us = below(2) ? second / 10 : 86'400 * second;
      timer.payload = put.value;
      co_await in_.ask(std::move(step));
      co_await pause(150'000);
    }
  }

  void keep_shipping() {
    for (raft::node_id id = 1; id <= in_.nodes(); ++id)
      if (auto& source = in_.at_node(id); source.up())
        for (const auto& problem :
             bucket_.ship(source, [this] { return below(2) == 0; }))
          fail(problem);
    if (is_shipping_)
      in_.at(in_.now_us() + second / 2, [this] { keep_shipping(); });
  }

  result<archive_catalog> wait_for_archive() {
    std::vector<uint64_t> targets;
    for (uint32_t group = 0; group < in_.groups(); ++group)
      targets.push_back(in_.committed_index(group));
    for (int seconds = 0; seconds < 120; ++seconds) {
      auto catalog =
        archive_catalog::open(bucket_.disk, machine::archive_directory, "",
                              [this](const auto& warning) { fail(warning); });
      bool is_current = catalog && !catalog->bases.empty();
      for (uint32_t group = 0; is_current && group < in_.groups(); ++group)
        is_current = catalog->ranges(group).back().last >=
                     std::max(targets[group], catalog->last_index(group));
      if (is_current)
        return catalog;
      in_.run_until(in_.now_us() + second);
    }
    return error{errc::timeout, "the archive does not reach the last entry"};
  }

  /// The leader adds the clock offset as it encodes, so `entry` has none.
  static bool is_encoding_of(const std::string& bytes,
                             const domain::log_entry& entry) {
    const auto header = domain::decode_entry_header(bytes);
    return header &&
           bytes == domain::encode_with_offset(entry, header->clock_offset_us);
  }

  void check_files(const archive_catalog& catalog, uint32_t group) {
    for (const auto& name : catalog.files[group]) {
      const auto contents = catalog.read(group, name);
      if (!contents)
        return fail(contents.reason().detail);
      for (const auto& entry : contents->entries) {
        const auto expected = committed_[group].find(entry.position.index);
        const bool is_command =
          entry.kind == static_cast<uint8_t>(raft::entry_kind::command);
        if (entry.position.index > in_.committed_index(group) ||
            is_command != (expected != committed_[group].end()) ||
            (is_command && !is_encoding_of(*entry.payload, expected->second)))
          return fail(name.text() + " has an entry that was not committed");
      }
    }
  }

  std::unique_ptr<persistence::store> replica_at(uint32_t group,
                                                 uint64_t last) const {
    auto store = std::make_unique<persistence::memory_store>(
      std::make_shared<persistence::memory_volume>(), "replica");
    actors::applier_state state{*store};
    ENSURE(state.load());
    for (const auto& [index, entry] : committed_[group])
      if (index <= last)
        ENSURE(state.apply(index, 1, entry));
    ENSURE(state.commit());
    return store;
  }

  /// Without the tables that the new identity changes.
  static row_map rows_of(const persistence::store& store) {
    row_map out;
    const auto rows = store.scan("", "");
    for (rows->seek(""); rows->valid(); rows->next())
      if (rows->key().find_first_of("MvW") != 0)
        out.emplace(rows->key(), rows->value());
    return out;
  }

  /// As if the bucket had lost the middle third of each group's log files.
  static archive_catalog with_lost_files(archive_catalog catalog) {
    for (auto& files : catalog.files) {
      const auto third = std::ssize(files) / 3;
      files.erase(files.begin() + third, files.begin() + 2 * third);
    }
    return catalog;
  }

  void check_restore(const archive_catalog& catalog) {
    actors::replay_bounds bounds;
    bool is_reachable = true;
    for (uint32_t group = 0; group < in_.groups(); ++group) {
      const auto ranges = catalog.ranges(group);
      const auto first = ranges.front().first;
      const auto index = first + below(catalog.last_index(group) - first + 1);
      bounds.push_back({index});
      is_reachable &=
        std::any_of(ranges.begin(), ranges.end(), [&](auto range) {
          return range.first <= index && index <= range.last;
        });
    }
    restore_machine target{in_, bucket_.disk};
    const auto ends =
      actors::restore_archive(target.wiring, catalog, bounds,
                              actors::restore_purpose::recovery, "data");
    if (bool{ends} != is_reachable)
      return fail(ends ? "a restore crossed a gap" : ends.reason().detail);
    for (uint32_t group = 0; ends && group < in_.groups(); ++group) {
      const auto index = bounds[group].index;
      const auto store =
        target.wiring.open_store(actors::store_directory("data", group));
      if ((*ends)[group].index != index ||
          rows_of(**store) != rows_of(*replica_at(group, index)))
        fail("a restore differs at entry " + std::to_string(index));
    }
  }

  /// The values of the clients' keys, timers and messages.
  row_map entity_at(uint32_t group, uint64_t index) const {
    using namespace domain;
    const auto store = replica_at(group, index);
    row_map out;
    const auto prefix = key::kv_of(options_.tenant, entity);
    for (auto rows = scan_prefix(*store, prefix); rows->valid(); rows->next())
      out.emplace(rows->key().substr(prefix.size()),
                  stored_row<kv_row>(rows->value()).value);
    for (auto rows =
           scan_prefix(*store, key::timers_of(options_.tenant, entity));
         rows->valid(); rows->next()) {
      const auto timer = stored_row<timer_record>(rows->value());
      out.emplace("timer " + timer.timer_key, timer.payload.view);
    }
    for (offset_t offset = 0;;) {
      fetch request;
      request.tenant = options_.tenant;
      request.entries.push_back({entity, entity, offset, 1 << 20});
      const auto page = actors::queries::run(*store, request, 1 << 20);
      if (page.reply.entries.at(0).records.empty())
        return out;
      for (const auto& record : page.reply.entries[0].records)
        out.emplace(std::to_string(offset++), record.payload);
    }
  }

  void fold(row_map& state, const std::string& text) {
    rapidjson::Document line;
    if (line.Parse(text).HasParseError())
      return fail("a line of the history is not JSON: " + text);
    const auto quoted = [](const rapidjson::Value& item, const char* name) {
      return item.HasMember(name)
               ? '"' + std::string{item[name].GetString()} + '"'
               : "";
    };
    if (line.HasMember("keys"))
      for (const auto& item : line["keys"].GetArray())
        if (std::exchange(state[item["key"].GetString()],
                          quoted(item, "after")) != quoted(item, "before"))
          fail("a key's `before` is not its last value: " + text);
    if (line.HasMember("pushed"))
      for (const auto& item : line["pushed"].GetArray())
        state[std::to_string(item["offset"].GetUint64())] =
          quoted(item, "data");
    if (line.HasMember("timers"))
      for (const auto& item : line["timers"].GetArray())
        state[std::string{"timer "} + item["timerKey"].GetString()] =
          std::string_view{item["action"].GetString()} == "scheduled"
            ? quoted(item, "data")
            : "";
  }

  void check_history(const archive_catalog& catalog) {
    actors::history_query query;
    query.entity = entity;
    for (uint32_t group = 0; group < in_.groups(); ++group)
      query.after.push_back({group, catalog.ranges(group).back().first});
    const auto group = in_.group_of(call(domain::request_kind::transaction));
    auto state = entity_at(group, query.after[group].index);
    restore_machine target{in_, bucket_.disk};
    const auto exported = actors::export_history(
      {target.wiring, catalog, "scratch"}, query, [&](const std::string& line) {
        fold(state, line);
        return result<void>{};
      });
    if (!exported)
      return fail(exported.reason().detail);
    std::erase_if(state, [](const auto& row) { return row.second.empty(); });
    if (state != entity_at(group, catalog.last_index(group)))
      fail("the history does not add up to the last state");
  }

  archive_bucket bucket_;
  bool is_shipping_ = true;
  std::vector<std::map<uint64_t, domain::log_entry>> committed_; // by group
};

} // namespace

std::unique_ptr<workload> archives(world& cluster,
                                   const workload_options& options) {
  return std::make_unique<archive_workload>(cluster, options);
}

} // namespace queen::sim
