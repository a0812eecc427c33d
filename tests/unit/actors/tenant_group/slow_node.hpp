// A node with one queue, "q", on which a test keeps requests in flight.

#pragma once

#include "actors/domain/stored_rows.hpp"
#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace queen::actors {

struct slow_node : test_node {
  using test_node::test_node;

  /// Stalls the disk, and runs the command as far as it gets.
  std::shared_ptr<port> begin(domain::command command) {
    disk_hangs = true;
    auto receiver = std::make_shared<port>();
    send(std::move(command), receiver);
    run();
    return receiver;
  }
  void resume_disk() {
    disk_hangs = false;
    run();
  }
  template <class Reply>
  Reply finish(const std::shared_ptr<port>& request) {
    resume_disk();
    return std::get<Reply>(request->reply.value());
  }

  template <class Command>
  static Command command_for_queue() {
    Command out;
    out.tenant = domain::default_tenant();
    out.queue = "q";
    return out;
  }
  static domain::configure_queue
  options(const std::map<std::string, uint32_t>& values) {
    auto out = command_for_queue<domain::configure_queue>();
    for (const auto& [name, value] : values)
      out.options.push_back({name, false, value, {}});
    return out;
  }
  domain::transaction empty_transaction() { return pushes("", {}); }
  domain::pop pop_of_group(std::string_view group, uint32_t batch = 100) {
    auto out = command_for_queue<domain::pop>();
    out.request_id = empty_transaction().request_id;
    out.group = group;
    out.mode = domain::subscription_mode::all;
    out.batch = batch;
    out.auto_ack = true;
    return out;
  }

  /// The payloads of the group's next batch.
  std::vector<std::string> consume(std::string_view group) {
    std::vector<std::string> payloads;
    const auto reply =
      std::get<domain::pop_reply>(execute(pop_of_group(group)));
    for (const auto& popped : reply.partitions)
      for (const auto& message : popped.messages)
        payloads.emplace_back(message.payload);
    return payloads;
  }
  void dead_letter(const domain::pop_reply& batch) {
    auto command = empty_transaction();
    auto& ack = command.acks.emplace_back();
    ack.transaction_id = batch.partitions.at(0).messages.at(0).transaction_id;
    ack.partition = batch.partitions[0].id;
    ack.group = batch.group;
    ack.lease_id = to_string(batch.lease_id);
    ack.status = domain::ack_status::dlq;
    REQUIRE(
      std::get<domain::transaction_reply>(execute(command)).acks.at(0).dlq);
  }
  /// `table` is a first byte from rows.hpp.
  bool has_rows(std::string_view table) {
    return domain::scan_prefix(node().store(0), table)->valid();
  }
};

} // namespace queen::actors
