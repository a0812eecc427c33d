#include "net/http/api/backups.hpp"

#include "actors/backup/backup_actor.hpp"
#include "net/http/api/fields.hpp"
#include "net/http/json/json_writer.hpp"
#include "persistence/posix_reader.hpp"

#include <algorithm>
#include <filesystem>

namespace queen::net {

namespace {

namespace fs = std::filesystem;

constexpr size_t path_bytes_max = 4000; // what Linux takes, with names in it

/// Of a path that is absolute.
std::string problem_of(std::string_view to) {
  if (to.empty() || to.front() != '/')
    return "must be an absolute path, like /backup/monday";
  if (to.size() > path_bytes_max)
    return "is longer than " + std::to_string(path_bytes_max) + " bytes";
  if (to.find('\0') != to.npos)
    return "has a zero byte";
  return {};
}

rendered render_backup(const std::string& to, uint64_t node,
                       const actors::backup_report& made) {
  json_writer out;
  out.begin_object()
    .boolean("success", true)
    .text("to", to)
    .number("node", node)
    .number("bytes", made.bytes)
    .number("tookMs", static_cast<uint64_t>(made.took_us / 1000))
    .key("groups")
    .begin_array();
  for (size_t g = 0; g < made.groups.size(); ++g)
    out.begin_object()
      .number("group", g)
      .number("index", made.groups[g].index)
      .number("files", made.groups[g].files)
      .end_object();
  out.end_array().end_object();
  return {200, out.take(), {}};
}

void back_up(const std::string& to, const node_services& of,
             answer_port answer) {
  actors::backup_order order;
  order.to = to;
  order.allowed = [data = of.settings.directory](const std::string& folder) {
    return check_backup_folder(folder, data);
  };
  order.room = [full = static_cast<unsigned>(of.settings.disk_high_percent)](
                 const std::string& folder) {
    return persistence::room_below(folder, full);
  };
  order.done = [to, node = of.node.self(),
                answer = std::move(answer)](auto outcome) {
    answer(outcome ? render_backup(to, node, *outcome)
                   : render_error(outcome.reason()));
  };
  of.node.back_up(std::move(order));
}

} // namespace

parsed<node_call> parse_backup(const http_call& call) {
  if (!call.tokens && !call.from_here)
    return plain_error(
      errc::forbidden,
      "without JWT_ENABLED only clients on the node's own machine may make it "
      "write a backup: call it at a loopback address, without a proxy");
  auto body = read_object(call);
  if (!body.problem.empty())
    return plain_error(errc::bad_body, body.problem);
  fields in{body.document->root(), {}};
  auto to = in.required_text("to");
  if (auto wrong = problem_of(to); !in.failed() && !wrong.empty())
    in.fail("to", wrong);
  if (in.failed())
    return plain_error(errc::bad_request, in.why().message);
  return node_call{
    [to = std::move(to)](const node_services& of, answer_port answer) {
      back_up(to, of, std::move(answer));
    }};
}

result<void> check_backup_folder(const std::string& to,
                                 const std::string& data) {
  std::error_code failed;
  // As they are without `..` and links, as far as they exist.
  const auto folder = fs::weakly_canonical(to, failed);
  auto own = failed ? fs::path{} : fs::weakly_canonical(data, failed);
  if (failed)
    return error{errc::bad_request, to + ": " + failed.message()};
  if (own.filename().empty())
    own = own.parent_path(); // it was named with a slash at its end
  if (std::mismatch(own.begin(), own.end(), folder.begin(), folder.end())
        .first == own.end())
    return error{errc::bad_request,
                 to + " lies in the data directory of this node, with which it "
                      "would be lost"};
  if (fs::exists(folder, failed) && !fs::is_directory(folder, failed))
    return error{errc::backup_exists, to + " is a file"};
  return {};
}

} // namespace queen::net
