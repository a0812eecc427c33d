// One group that reads all queues with certain labels: which of them may have
// something, and which pops wait. What is known of a queue is what its consumer
// group said last. So a pop costs as much as the queues that have news, and one
// that finds nothing costs nothing, whatever the number of queues. Queues
// with messages are served in turn, however many partitions each has.

#pragma once

#include "actors/consumer_group/consumer_group_state.hpp"
#include "actors/consumer_group/labels.hpp"

#include <map>
#include <set>
#include <tuple>
#include <variant>
#include <vector>

namespace queen::actors {

// -- what the actor must do ---------------------------------------------------

struct ask_for_news {
  domain::queue_id queue = 0;
};
/// Let the pop try there, and then ask for news.
struct try_queue {
  ticket_id ticket = 0;
  domain::queue_id queue = 0;
};
struct answer_nothing {
  ticket_id ticket = 0;
};
using label_action = std::variant<ask_for_news, try_queue, answer_nothing>;

class label_group_state {
public:
  /// At most `asked_max` queues are asked at a time: each is loaded for it.
  explicit label_group_state(size_t asked_max = 64) : asked_max_(asked_max) {}

  // -- queues -----------------------------------------------------------------
  void add(domain::queue_id queue);
  void remove(domain::queue_id queue);
  /// All that there are have been added.
  void listed() { listed_ = true; }
  size_t queues() const { return queues_.size(); }
  void news(const queue_news& of);

  // -- pops -------------------------------------------------------------------
  void open(ticket_id ticket, bool waits, domain::time_us deadline);
  /// It found nothing where it tried.
  void came_back(ticket_id ticket);
  void close(ticket_id ticket);

  std::vector<label_action> next(domain::time_us now);
  /// When a pop has waited for long enough; 0: none waits.
  domain::time_us next_wakeup() const;
  bool idle() const { return pops_.empty(); }

private:
  enum class status : uint8_t { unknown, asked, quiet, ready };
  struct queue_hint {
    status is = status::unknown;
    domain::time_us since = 0; // ready
    uint64_t turn = 0;         // ready: `turns_` when it became so
  };
  struct pop {
    bool waits = false;
    domain::time_us deadline = 0;
  };
  using hints = std::map<domain::queue_id, queue_hint>;

  void set(hints::iterator which, status is, domain::time_us since = 0);
  void end(ticket_id ticket, std::vector<label_action>& out);

  size_t asked_max_;
  hints queues_;
  std::set<domain::queue_id> unknown_;
  /// By turn, then by the age of their messages.
  std::set<std::tuple<uint64_t, domain::time_us, domain::queue_id>> ready_;
  uint64_t turns_ = 0; // pops that were sent to a queue
  size_t asked_ = 0;
  bool listed_ = false;
  std::map<ticket_id, pop> pops_;
  std::set<ticket_id> seeking_; // those that no queue is trying to serve
  std::set<ticket_id> hurried_; // of them: those that do not wait
  std::set<std::pair<domain::time_us, ticket_id>> deadlines_; // of the others
};

} // namespace queen::actors
