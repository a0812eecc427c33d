#include "net/sdk/cpp/src/error_text.hpp"

#include <utility>

namespace queen::sdk {

std::string describe_exception(std::exception_ptr failure) {
  constexpr int causes_max = 8;
  constexpr size_t text_bytes_max = 16384;
  std::string chain;
  std::string previous;
  for (int depth = 0; failure && depth <= causes_max; ++depth) {
    std::string text = "unknown exception";
    auto current = std::exchange(failure, nullptr);
    try {
      std::rethrow_exception(current);
    } catch (const std::exception& known) {
      text = known.what();
      if (auto nested = dynamic_cast<const std::nested_exception*>(&known))
        failure = nested->nested_ptr();
    } catch (const std::nested_exception& nested) {
      failure = nested.nested_ptr();
    } catch (...) {
      // It has neither a text nor a cause.
    }
    if (depth == 0)
      chain = text;
    else if (!previous.contains(text))
      chain += ": caused by: " + text;
    previous = std::move(text);
  }
  return chain.substr(0, text_bytes_max);
}

} // namespace queen::sdk
