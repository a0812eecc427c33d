// A store that keeps a sum over all of its rows and tells it at every batch, so
// that nodes which have applied the same entries can be compared. It also
// counts the rows that are looked at and written, which is what an actor's turn
// costs.

#pragma once

#include "persistence/store/store.hpp"

#include <functional>

namespace queen::sim {

/// Up to where the store holds the log.
uint64_t applied_index(const persistence::store& of);

class watched_store final : public persistence::store {
public:
  struct watchers {
    std::function<void(uint64_t applied, uint64_t digest)> applied;
    std::function<bool()> full;  // whether its disk is
    std::function<bool()> loses; // a batch, without a word; may be null
    /// A range of so few rows was erased as one.
    std::function<void(std::string_view begin, size_t rows)> erased_range;
    /// Asked before each read; an error makes it fail.
    std::function<std::optional<error>()> read_error;
    std::optional<error> verify_error;
    uint64_t* touched = nullptr; // rows, so far
  };
  watched_store(std::unique_ptr<persistence::store> inner, watchers who);

  std::unique_ptr<persistence::write_batch> new_batch() const override;
  result<void> write(persistence::write_batch& batch) override;
  std::optional<std::string> get(std::string_view key) const override {
    before_read();
    return inner_->get(key);
  }
  persistence::cache_result
  get_cached(std::string_view key,
             persistence::row_buffer& out) const override {
    before_read();
    return inner_->get_cached(key, out);
  }
  std::unique_ptr<persistence::cursor>
  scan(std::string_view lower, std::string_view upper) const override;
  std::unique_ptr<persistence::cursor>
  scan_index(std::string_view prefix, std::string_view upper) const override;
  bool needs_drain() const override { return inner_->needs_drain(); }
  result<void> drain() override { return inner_->drain(); }
  result<void> flush() override;
  result<void> flush_unlogged() override { return flush(); }
  void reclaim(const persistence::erased_range& erased) override {
    inner_->reclaim(erased);
  }
  result<void> purge() override { return inner_->purge(); }
  bool is_purged() const override { return inner_->is_purged(); }
  result<void> scrub(const pacer& pace) const override {
    return inner_->scrub(pace);
  }
  result<std::optional<std::string>>
  confirm_recovery(bool log_covers) override {
    return inner_->confirm_recovery(log_covers);
  }
  result<void> verify() override {
    return who_.verify_error ? *who_.verify_error : inner_->verify();
  }
  result<void> checkpoint(const std::string& directory) override {
    return inner_->checkpoint(directory);
  }
  result<void> replace_by(const std::string& directory) override;
  sizes size() const override { return inner_->size(); }
  void on_read_failure(persistence::read_failure_handler handler) override {
    inner_->on_read_failure(handler);
    store::on_read_failure(std::move(handler));
  }

private:
  void weigh_all();
  void before_read() const;

  std::unique_ptr<persistence::store> inner_;
  watchers who_;
  uint64_t digest_ = 0;
};

} // namespace queen::sim
