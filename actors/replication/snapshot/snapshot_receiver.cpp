#include "actors/replication/snapshot/snapshot_receiver.hpp"

#include <algorithm>

#include <xxhash.h>

namespace queen::actors {

namespace {

// Less than an election takes: the successor of a sender that died is not
// refused. It may commit nothing until this node has a copy.
constexpr int64_t halted_us = 500'000;

snapshot_receiver::reaction answer(uint64_t snapshot, snapshot_position has,
                                   snapshot_status word) {
  return {{}, snapshot_progress{snapshot, has.file, has.position, word}};
}

/// The names come from another node and become paths here.
bool is_plain(const snapshot_file& file) {
  return !file.name.empty() && file.name.front() != '.' &&
         !file.name.contains('/') && !file.name.contains('\0');
}

bool acceptable(const std::vector<snapshot_file>& files) {
  return std::all_of(files.begin(), files.end(), is_plain) &&
         advance(files, {}, 0) != end_of(files); // there is something to send
}

} // namespace

snapshot_receiver::reaction snapshot_receiver::say(snapshot_status word) const {
  return answer(offer_.snapshot, has_, word);
}

/// Whether it goes on with the copy that it has, whole or in part.
bool snapshot_receiver::prefers_own(raft::node_id from,
                                    const snapshot_offer& offer) {
  if (phase_ != phase::receiving)
    return phase_ == phase::whole; // the applier has it
  return from != sender_ &&
         (offer.term < offer_.term || std::exchange(moves_, false));
}

snapshot_receiver::reaction snapshot_receiver::on(raft::node_id from,
                                                  const snapshot_offer& offer,
                                                  raft::index_t held,
                                                  int64_t waited_us) {
  const bool same = from == sender_ && offer.snapshot == offer_.snapshot;
  if (same && phase_ == phase::whole)
    return {}; // the applier's answer will be the answer
  if (offer.index <= held) {
    auto out =
      answer(offer.snapshot, end_of(offer.files), snapshot_status::received);
    if (same && phase_ == phase::receiving) {
      phase_ = phase::idle;
      out.steps.emplace_back(drop_copy{});
    }
    return out;
  }
  if (same && phase_ == phase::receiving) {
    asked_ = false;
    return say(snapshot_status::resend);
  }
  if (waited_us >= halted_us)
    moves_ = false;
  if (prefers_own(from, offer) || !acceptable(offer.files))
    return answer(offer.snapshot, {}, snapshot_status::rejected);
  phase_ = phase::receiving;
  sender_ = from;
  offer_ = offer;
  has_ = advance(offer_.files, {}, 0);
  asked_ = false;
  heard_ = moves_ = true;
  auto out = say(snapshot_status::resend);
  out.steps.emplace_back(begin_copy{});
  return out;
}

snapshot_receiver::reaction snapshot_receiver::on(raft::node_id from,
                                                  const snapshot_chunk& chunk) {
  if (from != sender_ || chunk.snapshot != offer_.snapshot)
    return answer(chunk.snapshot, {}, snapshot_status::rejected);
  const snapshot_position at{chunk.file, chunk.position};
  if (phase_ != phase::receiving || at < has_)
    return {}; // doubled or late
  heard_ = true;
  if (at > has_) {
    if (std::exchange(asked_, true))
      return {};
    return say(snapshot_status::resend);
  }
  const auto bytes = chunk.bytes.view;
  if (XXH3_64bits(bytes.data(), bytes.size()) != chunk.checksum) {
    asked_ = true;
    return say(snapshot_status::resend);
  }
  if (bytes.empty() || bytes.size() > offer_.files[at.file].bytes - at.position)
    return failed();
  asked_ = false;
  moves_ = true;
  has_ = advance(offer_.files, at, bytes.size());
  reaction out;
  out.steps.emplace_back(write_copy{at, chunk.bytes, has_.file != at.file});
  if (has_ == end_of(offer_.files)) {
    phase_ = phase::whole;
    out.steps.emplace_back(hand_over{});
  } else {
    out.word = say(snapshot_status::received).word;
  }
  return out;
}

snapshot_receiver::reaction snapshot_receiver::failed() {
  phase_ = phase::idle;
  auto out = say(snapshot_status::rejected);
  out.steps.emplace_back(drop_copy{});
  return out;
}

snapshot_receiver::reaction snapshot_receiver::settled(raft::index_t held) {
  if (phase_ != phase::whole)
    return {};
  phase_ = phase::idle;
  auto out = say(held >= offer_.index ? snapshot_status::received
                                      : snapshot_status::rejected);
  out.steps.emplace_back(drop_copy{});
  return out;
}

} // namespace queen::actors
