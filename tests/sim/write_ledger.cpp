#include "tests/sim/write_ledger.hpp"

#include "tests/sim/disk_contents.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

constexpr const char* ledger_queue = "ledger";
constexpr int64_t write_interval_us = second / 8, read_interval_us = second / 2;
// Large enough that a short run releases log segments.
constexpr size_t padding_bytes = 600;

domain::uuid tenant_in(uint32_t group) {
  domain::uuid tenant;
  tenant.bytes[15] = static_cast<uint8_t>(group);
  return tenant;
}

} // namespace

void write_ledger::start() {
  successes_.resize(world_.groups());
  for (uint32_t group = 0; group < world_.groups(); ++group) {
    write(group);
    write(group);
    read(group);
  }
}

void write_ledger::use_nodes(std::vector<raft::node_id> nodes) {
  nodes_ = std::move(nodes);
  ++era_;
}

void write_ledger::keep_only(const numbers& writes) {
  std::erase_if(acknowledged_, [&](auto n) { return !writes.contains(n); });
}

bool write_ledger::served_since(int64_t us) const {
  return std::all_of(successes_.begin(), successes_.end(), [us](auto& last) {
    return last.write >= us && last.read >= us;
  });
}

raft::node_id write_ledger::any_node() {
  return nodes_[world_.random_below(nodes_.size())];
}

client write_ledger::write(uint32_t group) {
  for (;;) {
    co_await world_.sleep(write_interval_us);
    if (nodes_.empty())
      continue;
    const auto number = ++last_number_ * world_.groups() + group;
    domain::transaction request;
    request.request_id = world_.fresh_uuid();
    request.tenant = tenant_in(group);
    request.kind = domain::request_kind::push;
    auto& item = request.pushes.emplace_back();
    item.queue = ledger_queue;
    item.partition = domain::default_partition;
    item.message_id = world_.fresh_uuid();
    item.transaction_id = std::to_string(number);
    item.payload =
      domain::slice::own(std::string{traced_payload} + item.transaction_id +
                         std::string(padding_bytes, '.') + '"');
    const auto era = era_;
    const auto response = co_await world_.ask(std::move(request), any_node());
    if (era != era_ || response.end() != fate::done)
      continue;
    acknowledged_.insert(number);
    successes_[group].write =
      std::max(successes_[group].write, response.when.asked);
  }
}

client write_ledger::read(uint32_t group) {
  for (;;) {
    co_await world_.sleep(read_interval_us);
    if (nodes_.empty())
      continue;
    auto missing = acknowledged_;
    std::erase_if(missing,
                  [&](auto n) { return n % world_.groups() != group; });
    const auto era = era_, node = any_node();
    const auto began = world_.now_us();
    domain::offset_t offset = 0;
    bool complete = false;
    while (!complete) {
      domain::fetch request;
      request.tenant = tenant_in(group);
      request.entries.push_back(
        {ledger_queue, std::string{domain::default_partition}, offset});
      const auto response = co_await world_.ask(std::move(request), node);
      const auto* page = response.as<domain::fetch_reply>();
      if (era != era_ || !page)
        break;
      const auto& entry = page->entries.at(0);
      for (const auto& message : entry.records)
        missing.erase(std::stoull(std::string{message.transaction_id}));
      offset += entry.records.size();
      complete = entry.records.empty() || offset >= entry.high_watermark;
    }
    if (!complete)
      continue;
    successes_[group].read = began;
    if (!missing.empty())
      world_.complain("node " + std::to_string(node) + " serves without " +
                      std::to_string(missing.size()) +
                      " acknowledged writes, the first being " +
                      std::to_string(*missing.begin()));
  }
}

} // namespace queen::sim
