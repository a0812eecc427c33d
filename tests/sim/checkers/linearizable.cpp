#include "tests/sim/checkers/linearizable.hpp"

#include <algorithm>
#include <cstdlib>
#include <unordered_set>
#include <utility>

namespace queen::sim {

namespace {

using kind = key_call::kind;

// The key at one point of the order that is tried.
struct row {
  bool there = false;
  std::string value;
  // Of the row; 0: its writer never heard it, and nobody has read it yet.
  uint64_t version = 0;
  uint64_t highest = 0; // that the key is known to have had
  uint64_t since = 0;   // writes after that; each took a version

  bool operator==(const row&) const = default;
};

// The row is what an answer showed; learns its version if nobody knew. A check
// that holds tells no value.
bool shows(row& r, const key_call& c) {
  if (c.version == 0 || !r.there)
    return c.version == 0 && !r.there;
  const bool told = c.what != kind::check || c.end != fate::done;
  if (told && r.value != c.seen)
    return false;
  if (r.version == 0 && c.version >= r.highest + r.since) {
    r.version = r.highest = c.version;
    r.since = 0;
  }
  return r.version == c.version;
}

bool may_hold(const row& r, uint64_t expect) {
  if (expect == 0 || !r.there)
    return expect == 0 && !r.there;
  return r.version == expect ||
         (r.version == 0 && expect >= r.highest + r.since);
}

// What a write that wins makes of the row; false: it cannot win here.
bool write(row& r, const key_call& c) {
  if (c.expect && !may_hold(r, *c.expect))
    return false;
  if (c.what == kind::check)
    return true;
  if (c.what == kind::erase) {
    if (!r.there)
      return false;
    r.there = false;
    r.value.clear();
  } else if (c.what == kind::incr) {
    r.value = std::to_string((r.there ? std::stoll(r.value) : 0) + c.delta);
    r.there = true;
  } else {
    r.value = c.value;
    r.there = true;
  }
  r.version = 0;
  ++r.since;
  return true;
}

// The row after the call, if the call could have had its answer there.
std::optional<row> after(row r, const key_call& c) {
  if (c.end == fate::unknown) {
    if (!write(r, c))
      return std::nullopt;
    return r;
  }
  if (c.what == kind::get || c.what == kind::check) {
    bool holds = !c.expect || may_hold(r, *c.expect);
    bool held = c.end == fate::done;
    if (!shows(r, c))
      return std::nullopt;
    if (c.expect && (held ? !holds : c.version == *c.expect))
      return std::nullopt;
    return r;
  }
  if (c.end == fate::refused) {
    // Only a condition loses, and an erase of nothing.
    bool lost = c.expect ? c.version != *c.expect : !r.there;
    if (!lost || !shows(r, c))
      return std::nullopt;
    return r;
  }
  if (!write(r, c))
    return std::nullopt;
  if (c.version < r.highest + r.since)
    return std::nullopt;
  r.highest = c.version;
  r.since = 0;
  if (r.there) {
    if (r.value != c.seen)
      return std::nullopt;
    r.version = c.version;
  }
  return r;
}

bool is_blind_put(const key_call& call) {
  return call.what == kind::put && !call.expect && call.end != fate::refused;
}

class search {
public:
  search(const std::vector<key_call>& calls, uint64_t tries);

  enum class answer { yes, no, gave_up };
  answer run();
  /// The call that could not be explained when the search had come furthest.
  const key_call& culprit() const { return *calls_[stuck_]; }

private:
  struct event {
    size_t call = 0;
    bool end = false;
    size_t previous = 0, next = 0;
  };
  struct step {
    size_t at;
    bool lost;
    row before;
  };

  void take(size_t at);
  void put_back(size_t at);
  void unlink(size_t at);
  void relink(size_t at);
  bool earlier_twin_waits(size_t call) const;
  std::optional<size_t> outdated_call(const row& state) const;
  void blame(size_t call, size_t explained);
  std::string memory(const row& r) const;

  std::vector<const key_call*> calls_;
  std::vector<event> events_; // a list; the first is its head, and its end
  std::vector<size_t> end_of_;
  std::vector<bool> taken_;
  std::vector<std::optional<size_t>> twin_;
  std::unordered_set<std::string> tried_;
  uint64_t tries_;
  bool is_counter_; // the key is only read and increased
  size_t furthest_ = 0, stuck_ = 0;
};

search::search(const std::vector<key_call>& calls, uint64_t tries)
  : tries_(tries),
    is_counter_(std::all_of(calls.begin(), calls.end(), [](const auto& call) {
      return call.what == kind::get ||
             (call.what == kind::incr && call.delta > 0);
    })) {
  // A read without an answer tells nothing.
  for (auto& c : calls)
    if (c.end != fate::unknown ||
        (c.what != kind::get && c.what != kind::check))
      calls_.push_back(&c);
  std::stable_sort(calls_.begin(), calls_.end(), [](auto a, auto b) {
    return a->when.asked < b->when.asked;
  });
  struct moment {
    int64_t at;
    bool end;
    size_t call;
  };
  std::vector<moment> moments;
  for (size_t i = 0; i < calls_.size(); ++i) {
    moments.push_back({calls_[i]->when.asked, false, i});
    if (calls_[i]->end != fate::unknown)
      moments.push_back({calls_[i]->when.answered, true, i});
  }
  // Questions first: what happens at one time may have been in any order.
  std::stable_sort(moments.begin(), moments.end(), [](auto& a, auto& b) {
    return a.at != b.at ? a.at < b.at : a.end < b.end;
  });
  end_of_.resize(calls_.size());
  taken_.resize(calls_.size());
  twin_.resize(calls_.size());
  events_.push_back({});
  for (auto& m : moments) {
    if (m.end)
      end_of_[m.call] = events_.size();
    events_.push_back({m.call, m.end, events_.size() - 1, 0});
    events_[events_.size() - 2].next = events_.size() - 1;
  }
  events_.front().previous = events_.size() - 1;
  // Of several lost calls that ask for the same, the first to be asked can
  // stand for any: without this, counters with lost answers take for ever.
  for (size_t i = 0; i < calls_.size(); ++i)
    for (size_t j = i; calls_[i]->end == fate::unknown && j-- > 0;) {
      auto &a = *calls_[i], &b = *calls_[j];
      if (b.end == fate::unknown && a.what == b.what && a.value == b.value &&
          a.delta == b.delta && a.expect == b.expect) {
        twin_[i] = j;
        break;
      }
    }
}

void search::unlink(size_t at) {
  events_[events_[at].previous].next = events_[at].next;
  events_[events_[at].next].previous = events_[at].previous;
}

void search::relink(size_t at) {
  events_[events_[at].previous].next = at;
  events_[events_[at].next].previous = at;
}

void search::take(size_t at) {
  auto call = events_[at].call;
  unlink(at);
  if (end_of_[call])
    unlink(end_of_[call]);
  taken_[call] = true;
}

void search::put_back(size_t at) {
  auto call = events_[at].call;
  if (end_of_[call])
    relink(end_of_[call]);
  relink(at);
  taken_[call] = false;
}

bool search::earlier_twin_waits(size_t call) const {
  return twin_[call] && !taken_[*twin_[call]];
}

// Versions and counters only grow, so no order can explain a remaining call
// that saw a lower one than the row has reached.
std::optional<size_t> search::outdated_call(const row& state) const {
  const auto count = [](const std::string& value) {
    return std::strtoll(value.c_str(), nullptr, 10);
  };
  for (size_t i = 0; i < calls_.size(); ++i) {
    const auto& call = *calls_[i];
    if (taken_[i] || call.end == fate::unknown)
      continue;
    if ((call.version != 0 && call.version < state.highest + state.since) ||
        (is_counter_ && count(call.seen) < count(state.value)))
      return i;
  }
  return std::nullopt;
}

void search::blame(size_t call, size_t explained) {
  if (explained < furthest_)
    return;
  furthest_ = explained;
  stuck_ = call;
}

std::string search::memory(const row& r) const {
  std::string out(taken_.size() / 8 + 1, '\0');
  for (size_t i = 0; i < taken_.size(); ++i)
    if (taken_[i])
      out[i / 8] = static_cast<char>(out[i / 8] | (1 << (i % 8)));
  out += r.there ? '+' : '-';
  out += std::to_string(r.version) + ' ' + std::to_string(r.highest) + ' ' +
         std::to_string(r.since) + ' ';
  return out += r.value;
}

search::answer search::run() {
  std::vector<step> path;
  row now;
  size_t waiting = 0; // calls that must be explained
  for (auto c : calls_)
    waiting += c->end != fate::unknown;
  size_t at = events_.front().next, explained = 0;
  // At each point first the calls that did happen, then those that nobody was
  // told of: mostly they did not.
  bool lost = false;
  while (explained < waiting) {
    if (at != 0 && !events_[at].end) {
      auto call = events_[at].call;
      bool its = calls_[call]->end == fate::unknown;
      // An order in which a lost write is overwritten unseen also works without
      // that write.
      const bool hides_lost =
        !path.empty() && path.back().lost && is_blind_put(*calls_[call]);
      if (its != lost || hides_lost || (lost && earlier_twin_waits(call))) {
        at = events_[at].next;
        continue;
      }
      if (tries_-- == 0)
        return answer::gave_up;
      auto then = after(now, *calls_[call]);
      if (then && !(lost && *then == now)) {
        take(at);
        if (const auto outdated = outdated_call(*then)) {
          if (!lost)
            blame(*outdated, explained + 1);
        } else if (tried_.insert(memory(*then)).second) {
          path.push_back({at, lost, std::move(now)});
          now = std::move(*then);
          explained += !lost;
          at = events_.front().next;
          lost = false;
          continue;
        }
        put_back(at);
      }
      at = events_[at].next;
      continue;
    }
    // An answer that must have happened by now, and has not.
    if (at != 0)
      blame(events_[at].call, explained);
    if (!std::exchange(lost, true)) {
      at = events_.front().next;
      continue;
    }
    if (path.empty())
      return answer::no;
    at = path.back().at;
    lost = path.back().lost;
    now = std::move(path.back().before);
    path.pop_back();
    explained -= !lost;
    put_back(at);
    at = events_[at].next;
  }
  return answer::yes;
}

std::string text_of(const key_call& c) {
  static constexpr const char* names[] = {"get", "put", "erase", "incr",
                                          "check"};
  auto out = std::string{names[static_cast<size_t>(c.what)]};
  if (c.what == kind::put)
    out += " " + c.value;
  if (c.what == kind::incr)
    out += " " + std::to_string(c.delta);
  if (c.expect)
    out += " expecting version " + std::to_string(*c.expect);
  return out + " of " + std::to_string(c.when.asked) + " to " +
         std::to_string(c.when.answered) + " us, which " +
         (c.end == fate::done ? "saw '" : "lost to '") + c.seen +
         "' at version " + std::to_string(c.version);
}

} // namespace

complaints check_linearizable(const std::string& name,
                              const std::vector<key_call>& calls,
                              uint64_t tries) {
  search s{calls, tries};
  const auto verdict = s.run();
  if (verdict == search::answer::yes)
    return {};
  if (verdict == search::answer::gave_up)
    return {"key " + name + " is unchecked: no order of its " +
            std::to_string(calls.size()) + " calls was found in " +
            std::to_string(tries) + " steps"};
  return {"key " + name + " is not linearizable: no order explains the " +
          text_of(s.culprit())};
}

} // namespace queen::sim
