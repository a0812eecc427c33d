#include "net/api/list_page.hpp"

#include "actors/domain/request_structures.hpp"
#include "config/json/json_writer.hpp"
#include "net/http/base64.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

namespace queen::net {

namespace {

constexpr int64_t page_max = 1000;

std::string lower(std::string text) {
  for (auto& c : text)
    if (c >= 'A' && c <= 'Z')
      c = static_cast<char>(c + 32);
  return text;
}

/// Sort order: missing values first, then false, true, numbers and strings.
struct sort_key {
  int kind = 0;
  double number = 0;
  std::string text;
  std::string name; // the element's name, which breaks ties

  bool operator<(const sort_key& other) const {
    return std::tie(kind, number, text, name) <
           std::tie(other.kind, other.number, other.text, other.name);
  }
};

sort_key key_of(const std::optional<json_value>& value, std::string name) {
  sort_key out{0, 0, {}, std::move(name)};
  if (!value || value->is(json_kind::null))
    return out;
  if (auto flag = value->boolean())
    return {1, *flag ? 1.0 : 0.0, {}, std::move(out.name)};
  if (auto number = value->number())
    return {2,
            number->integral ? static_cast<double>(number->integer)
                             : number->real,
            {},
            std::move(out.name)};
  return {3, 0, value->text_lenient(), std::move(out.name)};
}

// The cursor is the sort key of the page's last element, so inserts and deletes
// between two requests do not shift other elements.
std::string cursor_of(const sort_key& last) {
  json_writer out;
  out.begin_array()
    .number(static_cast<uint64_t>(last.kind))
    .text(fmt::format("{}", last.number))
    .text(last.text)
    .text(last.name)
    .end_array();
  return to_base64(out.take());
}

std::optional<sort_key> read_cursor(std::string text) {
  std::replace(text.begin(), text.end(), ' ',
               '+'); // the client did not URL-encode it
  auto json = from_base64(text);
  if (!json)
    return std::nullopt;
  auto parse_result =
    json_document::parse(std::make_shared<const std::string>(std::move(*json)),
                         domain::is_request_structure);
  auto document = std::get_if<json_document>(&parse_result);
  if (!document || !document->root().is(json_kind::array))
    return std::nullopt;
  auto parts = document->root().children();
  if (parts.size() != 4 || !parts[0].integer())
    return std::nullopt;
  return sort_key{static_cast<int>(*parts[0].integer()),
                  std::strtod(parts[1].text_lenient().c_str(), nullptr),
                  parts[2].text_lenient(), parts[3].text_lenient()};
}

/// Serializes only the given fields of an element.
std::string project_fields(const json_document& document,
                           const std::vector<std::string>& fields) {
  json_writer out{256};
  out.begin_object();
  document.root().each([&](json_value member) {
    auto name = member.key().value_or("");
    if (std::ranges::contains(fields, name))
      out.name(name).raw(member.raw());
    return true;
  });
  return out.end_object().take();
}

struct candidate {
  sort_key key;
  std::function<std::string()> write;
  std::optional<json_document> document = std::nullopt; // once serialized
};

std::optional<json_document>
serialize(const std::function<std::string()>& write) {
  auto parse_result = json_document::parse(
    std::make_shared<const std::string>(write()), domain::is_request_structure);
  auto document = std::get_if<json_document>(&parse_result);
  return document ? std::optional{std::move(*document)} : std::nullopt;
}

constexpr std::string_view by_name = "name";

/// The elements that match `q`, with their sort keys.
result<std::vector<candidate>> candidates(std::vector<list_element> source,
                                          const list_request& request) {
  std::vector<candidate> out;
  bool needs_value = !request.sort.empty() && request.sort != by_name;
  bool sortable = !needs_value || source.empty();
  for (auto& element : source) {
    if (lower(element.name).find(request.search) == std::string::npos)
      continue;
    auto unique_name = element.name + '\0' + element.id;
    candidate next{{}, std::move(element.json)};
    if (request.sort.empty()) {
      next.key = {0, 0, {}, std::move(unique_name)};
    } else if (!needs_value) {
      next.key = {3, 0, std::move(element.name), std::move(unique_name)};
    } else {
      next.document = serialize(next.write);
      if (!next.document)
        continue;
      auto value = next.document->root().find(request.sort);
      sortable = sortable || value;
      next.key = key_of(value, std::move(unique_name));
    }
    out.push_back(std::move(next));
  }
  if (!sortable && !out.empty())
    return error{errc::bad_request,
                 "sort: the list has no field " + request.sort};
  return out;
}

} // namespace

list_request read_list_request(const request_context& request,
                               query_reader& in) {
  list_request out;
  out.search = lower(in.text("q").value_or(""));
  out.sort = in.text("sort").value_or("");
  auto order = lower(in.text("order").value_or("desc"));
  if (order != "asc" && order != "desc")
    in.fail("order must be asc or desc");
  // Without a field, names in their order.
  out.ascending = order == "asc" || out.sort.empty();
  out.limit = read_page_limit(request, in, page_max).value_or(out.limit);
  out.after = in.text("after").value_or("");
  if (!out.after.empty() && !read_cursor(out.after))
    in.fail("after must be the nextAfter of the page before");
  auto names = in.text("fields").value_or("");
  for (size_t start = 0; start < names.size();) {
    auto end = std::min(names.find(',', start), names.size());
    if (end > start)
      out.fields.push_back(names.substr(start, end - start));
    start = end + 1;
  }
  return out;
}

static list_page full_list(const std::vector<list_element>& source) {
  json_writer out{4096};
  out.begin_array();
  for (auto& element : source)
    if (auto json = element.json(); !json.empty())
      out.raw(json);
  return {out.end_array().take(), {}};
}

result<list_page> page_of(std::vector<list_element> source,
                          const list_request& request) {
  if (request.wants_full_list())
    return full_list(source);
  auto matching = candidates(std::move(source), request);
  if (!matching)
    return matching.reason();
  auto& sorted = *matching;
  auto before = [&](const sort_key& a, const sort_key& b) {
    return request.ascending ? a < b : b < a;
  };
  std::sort(sorted.begin(), sorted.end(),
            [&](auto& a, auto& b) { return before(a.key, b.key); });
  auto begin = sorted.begin();
  if (auto after = read_cursor(request.after))
    begin = std::upper_bound(
      sorted.begin(), sorted.end(), *after,
      [&](auto& key, auto& entry) { return before(key, entry.key); });
  auto remaining = static_cast<size_t>(sorted.end() - begin);
  auto end = begin + static_cast<long>(std::min(remaining, request.limit));
  list_page out;
  json_writer elements{4096};
  elements.begin_array();
  for (auto entry = begin; entry != end; ++entry) {
    if (!entry->document)
      entry->document = serialize(entry->write);
    if (!entry->document)
      continue;
    auto root = entry->document->root();
    if (request.sort == by_name && !root.find(by_name))
      return error{errc::bad_request, "sort: the list has no field name"};
    elements.raw(request.fields.empty()
                   ? std::string{root.raw()}
                   : project_fields(*entry->document, request.fields));
  }
  out.elements = elements.end_array().take();
  if (end != sorted.end() && end != begin)
    out.next = cursor_of((end - 1)->key);
  return out;
}

http_response render_page(std::string_view name, result<list_page> page) {
  if (!page)
    return render_error(page.reason());
  json_writer out{page->elements.size() + 256};
  out.begin_object()
    .raw(name, page->elements)
    .text_or_null("nextAfter", page->next)
    .end_object();
  return {200, out.take(), {}};
}

} // namespace queen::net
