#include "net/sdk/cpp/src/token_source.hpp"

#include "net/sdk/cpp/src/error_text.hpp"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <fstream>
#include <future>

namespace queen::sdk {

struct token_source::call_queue {
  using call = std::shared_ptr<std::promise<std::string>>;

  std::function<std::string()> function;
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<call> waiting;
  size_t running = 0;
  bool closing = false;

  void serve() {
    std::unique_lock lock{mutex};
    for (;;) {
      changed.wait(lock, [this] { return closing || !waiting.empty(); });
      if (closing)
        return;
      auto result = std::move(waiting.front());
      waiting.pop_front();
      ++running;
      lock.unlock();
      std::string token;
      std::exception_ptr failure;
      try {
        token = function();
      } catch (...) {
        failure =
          std::make_exception_ptr(std::runtime_error(describe_exception()));
      }
      lock.lock();
      --running;
      if (failure)
        result->set_exception(failure);
      else
        result->set_value(std::move(token));
    }
  }
};

token_source::token_source(const client_options& options)
  : file_(options.token_file) {
  if (options.token && !file_.empty())
    throw std::invalid_argument("token and token_file exclude each other");
  if (!options.token)
    return;
  calls_ = std::make_shared<call_queue>();
  calls_->function = options.token;
}

token_source::~token_source() {
  if (!calls_)
    return;
  std::unique_lock lock{calls_->mutex};
  calls_->closing = true;
  calls_->changed.notify_all();
  bool has_hung_call = calls_->running > 0;
  lock.unlock();
  for (auto& helper : helpers_)
    has_hung_call ? helper.detach() : helper.join();
}

std::string token_source::get(token_thread thread, bool was_rejected,
                              steady::time_point deadline,
                              const std::function<bool()>& gives_up) {
  if (calls_)
    return thread == token_thread::caller ? calls_->function()
                                          : call_function(deadline, gives_up);
  return file_.empty() ? "" : read_file(was_rejected);
}

std::string token_source::read_file(bool was_rejected) {
  std::lock_guard lock{file_mutex_};
  if (!was_rejected && !file_token_.empty())
    return file_token_;
  std::ifstream input{file_};
  std::string token;
  if (!(input >> token))
    throw std::runtime_error(file_ + " is unreadable or empty");
  return file_token_ = token;
}

std::string token_source::call_function(steady::time_point deadline,
                                        const std::function<bool()>& gives_up) {
  constexpr size_t helpers_max = 64;
  auto call = std::make_shared<std::promise<std::string>>();
  auto result = call->get_future();
  {
    std::lock_guard lock{calls_->mutex};
    if (calls_->running + calls_->waiting.size() >= helpers_.size() &&
        helpers_.size() < helpers_max)
      helpers_.emplace_back(&call_queue::serve, calls_);
    calls_->waiting.push_back(call);
    calls_->changed.notify_one();
  }
  while (result.wait_for(milliseconds{50}) != std::future_status::ready)
    if (steady::now() >= deadline || gives_up()) {
      std::lock_guard lock{calls_->mutex};
      std::erase(calls_->waiting, call);
      throw std::runtime_error("the token function did not return in time");
    }
  return result.get();
}

} // namespace queen::sdk
