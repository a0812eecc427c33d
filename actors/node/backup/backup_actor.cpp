#include "actors/node/backup/backup_actor.hpp"

#include "actors/node/backup/backup_space.hpp"
#include "actors/node/backup/read_point.hpp"
#include "actors/node/backup/store_copier.hpp"
#include "actors/replication/snapshot/snapshot_names.hpp"
#include "persistence/backup/catalog.hpp"

#include <caf/send.hpp>

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

namespace queen::actors {

namespace {

// How often the applied indexes and `may_complete` are polled.
constexpr int64_t poll_interval_us = 10'000;
// A read point is requested again after this time, because an uncommitted index
// may never be applied once another node leads.
constexpr int64_t read_point_ttl_us = 5'000'000;
// After this time the backup fails: the node lags too far, or has no leader.
constexpr int64_t catch_up_timeout_us = 30'000'000;

/// Forwards a group's replies to the backup actor.
class backup_reply_port : public domain::reply_port {
public:
  explicit backup_reply_port(backup_actor actor) : actor_(std::move(actor)) {}
  void deliver(uint64_t group, domain::reply reply) override {
    caf::anon_send(actor_, group_replied{group, std::move(reply)});
  }

private:
  backup_actor actor_;
};

class backup_impl {
public:
  backup_impl(backup_actor::pointer self, backup_request request,
              backup_wiring wiring)
    : self_(self), request_(std::move(request)), wiring_(std::move(wiring)),
      started_us_(wiring_.env->steady_us()) {}
  ~backup_impl() {
    complete(
      error{errc::shutting_down, "the node shut down during the backup"});
  }
  backup_impl(const backup_impl&) = delete;
  backup_impl& operator=(const backup_impl&) = delete;

  void run_step();
  void on_reply(const group_replied& message);

private:
  enum class phase : uint8_t {
    begin,
    catch_up,
    checkpoint,
    copy,
    finish,
    done
  };
  struct group {
    read_point point;
    int64_t requested_us = 0;
    bool must_retry = false; // the last reply was unusable
    std::unique_ptr<store_checkpoint> checkpoint;
  };

  result<void> step();
  result<void> begin();
  result<void> catch_up();
  result<void> checkpoint();
  result<void> check_free_space();
  result<void> record_files();
  result<void> copy();
  result<void> finish();
  void send_command(uint64_t index);
  void complete(result<backup_report> outcome);
  result<persistence::disk_space> data_space() const {
    return wiring_.disk->space(wiring_.snapshots_directory);
  }
  int64_t now_us() const { return wiring_.env->steady_us(); }
  std::string directory_of(size_t index) const {
    return request_.destination + "/" + persistence::backup_directory(index);
  }

  backup_actor::pointer self_;
  backup_request request_;
  backup_wiring wiring_;
  const int64_t started_us_;
  phase phase_ = phase::begin;
  bool owns_directory_ = false; // it was empty, so a failure may clear it
  persistence::disk_space space_at_checkpoint_; // of the data disk
  std::vector<group> groups_;
  size_t current_ = 0; // the group being checkpointed or copied
  std::unique_ptr<store_copier> copier_;
  persistence::backup_manifest manifest_;
  backup_report report_;
};

void backup_impl::run_step() {
  const auto step_started_us = now_us();
  const bool polling = phase_ == phase::catch_up || phase_ == phase::finish;
  if (auto done = step(); !done)
    complete(done.reason());
  if (phase_ == phase::done)
    return self_->quit();
  const auto pause = polling ? poll_interval_us : now_us() - step_started_us;
  self_->delayed_send(self_, std::chrono::microseconds(pause), backup_step{});
}

result<void> backup_impl::step() {
  switch (phase_) {
  case phase::begin:
    return begin();
  case phase::catch_up:
    return catch_up();
  case phase::checkpoint:
    return checkpoint();
  case phase::copy:
    return copy();
  case phase::finish:
    return finish();
  case phase::done:
    break;
  }
  return {};
}

result<void> backup_impl::begin() {
  if (request_.prepare)
    request_.destination = TRY(request_.prepare());
  if (request_.check_directory)
    TRY(request_.check_directory(request_.destination));
  TRY(wiring_.disk->make_directory(request_.destination));
  auto entries = TRY(wiring_.disk->list(request_.destination));
  std::erase(entries, persistence::lost_and_found);
  if (!entries.empty())
    return error{errc::backup_exists, request_.destination + " is not empty: " +
                                        entries.front() + " is in it"};
  owns_directory_ = true;
  manifest_.version = wiring_.version;
  manifest_.node = wiring_.self;
  manifest_.cluster = TRY(cluster_name(*wiring_.groups[0].store));
  TRY(begin_backup(*wiring_.disk, request_.destination, manifest_));
  groups_.resize(wiring_.groups.size());
  for (size_t index = 0; index < groups_.size(); ++index)
    send_command(index);
  phase_ = phase::catch_up;
  return {};
}

// -- catching up with acknowledged writes -------------------------------------

void backup_impl::send_command(uint64_t index) {
  auto& state = groups_[index];
  state.requested_us = now_us();
  state.must_retry = false;
  auto command =
    std::make_shared<const domain::command>(state.point.next_command());
  self_->send(wiring_.groups[index].tenant_group,
              submit{{{std::move(command),
                       domain::reply_to{std::make_shared<backup_reply_port>(
                                          backup_actor{self_}),
                                        index}}}});
}

void backup_impl::on_reply(const group_replied& message) {
  if (phase_ != phase::catch_up)
    return; // a late reply
  auto& state = groups_[message.group];
  state.must_retry = !state.point.on_reply(message.reply);
  if (!state.must_retry && !state.point.index())
    send_command(message.group);
}

result<void> backup_impl::catch_up() {
  const auto now = now_us();
  bool caught_up = true;
  for (size_t number = 0; number < groups_.size(); ++number) {
    auto& state = groups_[number];
    auto target = state.point.index();
    if (target && wiring_.groups[number].status->applied.load() >= *target)
      continue;
    caught_up = false;
    if (now > started_us_ + catch_up_timeout_us)
      return error{errc::timeout,
                   fmt::format("raft group {}: {}", number,
                               target ? "this node lags too far behind"
                                      : "it has no leader")};
    if (target && now > state.requested_us + read_point_ttl_us)
      state.point = {};
    if (state.must_retry || (target && !state.point.index()))
      send_command(number);
  }
  if (caught_up)
    phase_ = phase::checkpoint;
  return {};
}

// -- copying ------------------------------------------------------------------

result<void> backup_impl::checkpoint() {
  if (current_ == groups_.size()) {
    current_ = 0;
    phase_ = phase::copy;
    space_at_checkpoint_ = TRY(data_space());
    TRY(check_free_space());
    return record_files();
  }
  auto& store = *wiring_.groups[current_].store;
  const auto space = TRY(data_space());
  if (!has_space_to_flush(space, store.size().memtable_bytes))
    return error{
      errc::storage_full,
      "the data disk has no space for the flush that a backup needs"};
  auto& checkpoint = groups_[current_].checkpoint;
  // No node has id 0, and every boot removes leftover directories of this form.
  checkpoint = std::make_unique<store_checkpoint>(
    *wiring_.disk, wiring_.snapshots_directory +
                     outgoing_name(0, static_cast<uint32_t>(current_)));
  TRY(checkpoint->create(store, wiring_.open_store));
  if (current_ == 0) // a new cluster may have got its id only now
    manifest_.cluster = checkpoint->cluster();
  manifest_.level = std::max(manifest_.level, checkpoint->level());
  report_.bytes += checkpoint->bytes();
  ++current_;
  return {};
}

result<void> backup_impl::check_free_space() {
  if (!request_.free_space)
    return {};
  auto free_bytes = TRY(request_.free_space(request_.destination));
  if (free_bytes >= report_.bytes)
    return {};
  return error{errc::storage_full,
               fmt::format("{}: {} MB are needed, but only {} MB are free "
                           "below QUEEN_RAFT_DISK_HIGH_PCT",
                           request_.destination, (report_.bytes >> 20) + 1,
                           free_bytes >> 20)};
}

// Whoever removes an interrupted backup deletes only the files named here.
result<void> backup_impl::record_files() {
  auto planned = manifest_;
  for (const auto& state : groups_) {
    auto& files = planned.groups.emplace_back().files;
    for (const auto& file : state.checkpoint->files())
      files.push_back({file.name, file.bytes, ""});
  }
  return begin_backup(*wiring_.disk, request_.destination, planned);
}

result<void> backup_impl::copy() {
  const auto space = TRY(data_space());
  if (!may_keep_checkpoints(space_at_checkpoint_, space,
                            wiring_.disk_full_percent))
    return error{errc::storage_full,
                 "the data disk filled up during the backup"};
  auto& checkpoint = *groups_[current_].checkpoint;
  if (!copier_) {
    copier_ = std::make_unique<store_copier>(
      store_copier::location{*wiring_.disk, checkpoint.directory()},
      store_copier::location{*wiring_.disk, directory_of(current_)},
      wiring_.disk_full_percent);
    return copier_->begin(checkpoint.files());
  }
  auto finished = TRY(copier_->step());
  // The request's limit can be lower than the copier's.
  if (request_.free_space) {
    const auto free_bytes = TRY(request_.free_space(request_.destination));
    if (free_bytes == 0)
      return error{errc::storage_full,
                   request_.destination +
                     ": the disk came too close to QUEEN_RAFT_DISK_HIGH_PCT "
                     "during the backup"};
  }
  if (!finished)
    return {};
  manifest_.groups.push_back({checkpoint.index(), copier_->copied(),
                              checkpoint.term(), checkpoint.stamp(),
                              checkpoint.lagged_write_at()});
  report_.groups.push_back({checkpoint.index(), checkpoint.files().size()});
  groups_[current_].checkpoint.reset();
  copier_.reset();
  if (++current_ == groups_.size())
    phase_ = phase::finish;
  return {};
}

result<void> backup_impl::finish() {
  if (request_.may_complete && !request_.may_complete(report_))
    return {};
  manifest_.created_at = domain::to_iso(wiring_.env->wall_us());
  TRY(wiring_.disk->sync_directory(request_.destination));
  TRY(complete_backup(*wiring_.disk, request_.destination, manifest_));
  report_.took_us = now_us() - started_us_;
  complete(std::move(report_));
  return {};
}

/// Reports the outcome. Later calls do nothing.
void backup_impl::complete(result<backup_report> outcome) {
  if (phase_ == phase::done)
    return;
  phase_ = phase::done;
  copier_.reset();
  groups_.clear();
  if (outcome) {
    wiring_.notice(fmt::format("backup: {} is complete, {} MB in {} ms",
                               request_.destination, outcome->bytes >> 20,
                               outcome->took_us / 1000));
  } else {
    // Without a manifest the files are useless, and they would block the next
    // backup into this directory.
    if (owns_directory_)
      std::ignore = clear_backup(*wiring_.disk, request_.destination);
    wiring_.notice(fmt::format("backup: failed in {}: {}", request_.destination,
                               outcome.reason().detail));
  }
  wiring_.exclusive.reset();
  request_.on_done(std::move(outcome));
}

} // namespace

backup_actor::behavior_type backup(backup_actor::pointer self,
                                   backup_request request,
                                   backup_wiring wiring) {
  auto impl =
    std::make_shared<backup_impl>(self, std::move(request), std::move(wiring));
  self->send(self, backup_step{});
  return {
    [impl](const backup_step&) { impl->run_step(); },
    [impl](const group_replied& message) { impl->on_reply(message); },
  };
}

} // namespace queen::actors
