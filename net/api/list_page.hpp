// Pagination of large lists: `q`, `sort`, `order`, `limit`, `after` and
// `fields` mean the same on every route. They operate on the serialized
// elements, so a list can be sorted by any field that it shows. When sorting by
// name, only the elements of the requested page are serialized.

#pragma once

#include "net/api/request_context.hpp"

#include <functional>

namespace queen::net {

struct list_element {
  std::string name; // what `q` searches; the field `name`, if it exists
  std::function<std::string()> json; // an object; empty if deleted meanwhile
  std::string id = {};               // distinguishes equal names
};

struct list_request {
  std::string search; // in lower case; empty matches all
  std::string sort;   // a field name; empty keeps the list's order
  bool ascending = false;
  size_t limit = SIZE_MAX;
  std::string after; // the previous page's `next`
  std::vector<std::string> fields;

  /// Whether any parameter other than `limit` is set.
  bool selects() const {
    return !search.empty() || !sort.empty() || !after.empty() ||
           !fields.empty();
  }
  /// Without any of these parameters the full list is returned.
  bool wants_full_list() const { return !selects() && limit == SIZE_MAX; }
};

list_request read_list_request(const request_context& request,
                               query_reader& in);

struct list_page {
  std::string elements = "[]"; // a JSON array
  std::string next;            // `after` for the next page; empty on the last
};

/// Errors: bad_request when no element has the field to sort by.
result<list_page> page_of(std::vector<list_element> elements,
                          const list_request& request);

/// `{"<name>":[…],"nextAfter"}`, or the error response.
http_response render_page(std::string_view name, result<list_page> page);

/// The OpenAPI description of the parameters that read_list_request() reads.
inline constexpr std::string_view list_parameters_doc = R"({
  q?: text "only names that contain this text, ignoring case"
  sort?: text "a field of the response"
  order?: text "asc or desc"
  limit?: int "the maximum number of results, at most 1000"
  after?: text "nextAfter from the previous page"
  fields?: text "comma-separated fields to include"})";

} // namespace queen::net
