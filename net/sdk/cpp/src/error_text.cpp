#include "net/sdk/cpp/src/error_text.hpp"

#include "net/sdk/cpp/json_checks.hpp"

#include <utility>

namespace queen::sdk {

std::string with_valid_utf8(std::string_view text) {
  if (queen::client::is_utf8(text))
    return std::string{text};
  std::string valid;
  while (!text.empty()) {
    size_t length = 1;
    while (length <= 4 && !queen::client::is_utf8(text.substr(0, length)))
      ++length;
    valid += length <= 4 ? text.substr(0, length) : "\xef\xbf\xbd";
    text.remove_prefix(length <= 4 ? length : 1);
  }
  return valid;
}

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
  return with_valid_utf8(chain.substr(0, text_bytes_max));
}

} // namespace queen::sdk
