// Every route against every role and token scope.

#include "tests/support/binary_body.hpp"
#include "tests/support/cluster.hpp"
#include "tests/support/http_client.hpp"
#include "tests/support/source_dir.hpp"
#include "tests/support/tokens.hpp"

#include <catch2/catch.hpp>

#include <fstream>
#include <future>
#include <set>

namespace scope_test {

using namespace queen::test;

namespace {

// What a request names, as a set of these bits.
constexpr unsigned queues = 1, groups = 2, namespaces = 4;
constexpr unsigned everything = queues | groups | namespaces;

enum class level { open, any_token, read, write, read_write, admin };

/// In `request`, $Q, $G and $N are a queue, a consumer group and a namespace.
/// $P is the id of a partition of $Q, and $M the same where its dead letter is
/// meant. $L and $D are the ids of a lease and a dead letter of $G in $Q.
struct row {
  const char* operation; // in docs/openapi.json
  level required;
  std::string request; // method, target and body, separated by spaces
  unsigned spans = 0;  // denied to any token that limits one of these
  bool lists = false;  // the response names things of the fixture
};

constexpr bool lists = true;

/// Turns the body of an ack into an operation of a transaction.
std::string ack_operation(const std::string& ack) {
  return R"({"type":"ack",)" + ack.substr(1);
}

std::vector<row> message_rows() {
  const std::string ack =
    R"({"transactionId":"leased","partitionId":"$P","consumerGroup":"$G"})";
  const std::string push =
    R"({"type":"push","queue":"mine.q","partition":"new","payload":1})";
  std::vector<row> rows = {
    {"push", level::write,
     R"(POST /api/v1/push {"items":[{"queue":"mine.q","payload":1},{"queue":"$Q","payload":1}]})"},
    {"popByLabel", level::read_write,
     "GET /api/v1/pop?task=mine.q&consumerGroup=$G", queues},
    {"pop", level::read_write, "GET /api/v1/pop/queue/$Q?consumerGroup=$G"},
    {"pop", level::read_write, "GET /api/v1/pop/queue/$Q", groups},
    {"pop", level::read_write,
     "GET /api/v1/pop/queue/$Q?consumerGroup=$G&state=$N"},
    {"pop", level::read,
     "GET /api/v1/pop/queue/$Q?consumerGroup=$G&explain=true"},
    {"popPartition", level::read_write,
     "GET /api/v1/pop/queue/$Q/partition/p0?consumerGroup=$G"},
    {"extendLease", level::read_write, "POST /api/v1/lease/$L/extend {}"},
    {"ack", level::read_write, "POST /api/v1/ack " + ack},
    {"ackBatch", level::read_write,
     R"(POST /api/v1/ack/batch {"acknowledgments":[)" + ack + "]}"},
    {"listMessages", level::read, "GET /api/v1/messages", 0, lists},
    {"listMessages", level::read,
     "GET /api/v1/messages?queue=$Q&consumerGroup=$G"},
    {"getMessage", level::read, "GET /api/v1/messages/$P/dead", 0, lists},
    {"fetch", level::read,
     R"(POST /api/v1/fetch {"entries":[{"queue":"mine.q","offset":0},{"queue":"$Q","offset":0}]})"},
    {"findOffsets", level::read,
     R"(POST /api/v1/fetch/offsets {"entries":[{"queue":"$Q","timestamp":0}]})"},
    {"addTrace", level::read_write,
     R"(POST /api/v1/traces {"transactionId":"dead","partitionId":"$P","consumerGroup":"$G","data":1})"},
    {"listTraces", level::read, "GET /api/v1/traces/$P/dead", 0, lists},
    {"commitSteps", level::read_write,
     R"(POST /api/v1/steps {"steps":[{"operations":[)" + push +
       R"(]}],"next":{"queue":"$Q","consumerGroup":"$G","state":"$N"}})"},
  };
  // Each part of a transaction, beside a push that is always in scope.
  for (const std::string& part : std::vector<std::string>{
         R"(,{"type":"push","items":[{"queue":"$Q","payload":1}]}])",
         "," + ack_operation(ack) + "]", R"(],"requiredLeases":["$L"])",
         R"(],"kv":[{"op":"get","ns":"$N","key":"k"}])",
         R"(],"timers":[{"op":"cancel","queue":"$Q","timerKey":"t"}])"}) {
    auto body = R"({"operations":[)" + push;
    body.append(part).append("}");
    rows.push_back(
      {"commit", level::read_write, "POST /api/v1/transaction " + body});
    auto steps = R"(POST /api/v1/steps {"steps":[{"operations":[)" + push;
    rows.push_back({"commitSteps", level::read_write,
                    steps.append("]},").append(body).append("]}")});
  }
  return rows;
}

std::vector<row> resource_rows() {
  return {
    {"configureQueue", level::read_write,
     R"(POST /api/v1/configure {"queue":"$Q","options":{"retryLimit":9}})"},
    {"listQueues", level::read, "GET /api/v1/resources/queues", 0, lists},
    {"listQueues", level::read, "GET /api/v1/resources/queues?limit=9", 0,
     lists},
    {"listQueues", level::read, "GET /api/v1/resources/queues?stats=cached", 0,
     lists},
    {"getQueue", level::read, "GET /api/v1/resources/queues/$Q"},
    {"listJobs", level::read, "GET /api/v1/jobs/$Q?consumerGroup=$G"},
    {"getJob", level::read, "GET /api/v1/jobs/$Q/p0/dead"},
    {"cancelJob", level::read_write, "DELETE /api/v1/jobs/$Q/p0/dead"},
    {"cancelJobs", level::read_write,
     R"(POST /api/v1/jobs/$Q/cancel {"all":true})"},
    {"retryJobs", level::read_write,
     R"(POST /api/v1/jobs/$Q/retry {"all":true,"consumerGroup":"$G"})"},
    {"getDepth", level::read, "GET /api/v1/resources/queues/$Q/depth?group=$G"},
    {"listPartitions", level::read, "GET /api/v1/resources/partitions", 0,
     lists},
    {"listPartitions", level::read,
     "GET /api/v1/resources/partitions?queue=$Q"},
    {"listNamespaces", level::read, "GET /api/v1/resources/namespaces", 0,
     lists},
    {"listTasks", level::read, "GET /api/v1/resources/tasks", 0, lists},
    {"listGroups", level::read, "GET /api/v1/consumer-groups", 0, lists},
    {"listLagging", level::read,
     "GET /api/v1/consumer-groups/lagging?minLagSeconds=0", 0, lists},
    {"getGroup", level::read, "GET /api/v1/consumer-groups/$G", 0, lists},
    {"seek", level::admin,
     R"(POST /api/v1/consumer-groups/$G/queues/$Q/seek {"toEnd":true})"},
    {"seekPartition", level::admin,
     "POST /api/v1/consumer-groups/$G/queues/$Q/partitions/p0/seek "
     "{\"toEnd\":true}"},
    {"pauseGroup", level::read_write,
     R"(POST /api/v1/consumer-groups/$G/queues/$Q/pause {"paused":true})"},
    {"setFlow", level::read_write,
     R"(PUT /api/v1/consumer-groups/$G/queues/$Q/flow {"concurrency":100})"},
    {"getFlow", level::read, "GET /api/v1/consumer-groups/$G/queues/$Q/flow"},
    {"deleteFlow", level::read_write,
     "DELETE /api/v1/consumer-groups/$G/queues/$Q/flow"},
    {"subscribeGroup", level::admin,
     R"(POST /api/v1/consumer-groups/$G/subscription {"subscriptionTimestamp":1700000000000})",
     queues},
    {"subscribeGroup", level::read_write,
     R"(POST /api/v1/consumer-groups/$G/subscription {"queue":"$Q","where":"data.n = 1"})"},
    {"listDeadLetters", level::read, "GET /api/v1/dlq", 0, lists},
    {"listDeadLetters", level::read,
     "GET /api/v1/dlq?queue=$Q&consumerGroup=$G"},
    {"listSignatures", level::read,
     "GET /api/v1/analytics/dlq-signatures?queue=*", 0, lists},
    {"listSignatures", level::read,
     "GET /api/v1/analytics/dlq-signatures?queue=$Q"},
    {"replayDeadLetter", level::read_write, "POST /api/v1/dlq/$D/replay {}"},
    {"replayDeadLetter", level::read_write,
     R"(POST /api/v1/dlq/$D/replay {"queue":"other.q"})", queues},
    {"retryMessage", level::read_write, "POST /api/v1/messages/$M/dead/retry"},
    {"replayDeadLetters", level::read_write,
     R"(POST /api/v1/dlq/replay {"queue":"$Q","consumerGroup":"$G"})"},
    {"replayDeadLetters", level::read_write,
     R"(POST /api/v1/dlq/replay {"queue":"$Q"})", groups},
    {"removeDeadLetters", level::read_write, "DELETE /api/v1/messages/$M/dead"},
    {"purgeDeadLetters", level::admin,
     "DELETE /api/v1/dlq?queue=$Q&consumerGroup=$G"},
    {"purgeDeadLetters", level::admin, "DELETE /api/v1/dlq?queue=$Q", groups},
    {"kv", level::read_write,
     R"(POST /api/v1/kv {"operations":[{"op":"delete","ns":"mine.n","key":"k"},{"op":"getPrefix","ns":"$N","prefix":"k"}]})"},
    {"getKey", level::read, "GET /api/v1/kv/$N/k"},
    {"putKey", level::read_write,
     R"(PUT /api/v1/kv/$N/new {"value":1,"forever":true})"},
    {"deleteKey", level::read_write, "DELETE /api/v1/kv/$N/k"},
    {"watchKeys", level::read,
     R"(POST /api/v1/kv/watch {"ns":"$N","prefix":"","timeoutMs":0})"},
    {"listKeyNamespaces", level::read, "GET /api/v1/resources/kv/namespaces", 0,
     lists},
    {"getEntity", level::read, "GET /api/v1/entities/k", 0, lists},
    {"getEntity", level::read, "GET /api/v1/entities/t", 0, lists},
    {"getEntity", level::read, "GET /api/v1/entities/p1", 0, lists},
    {"listKeys", level::read,
     R"(POST /api/v1/resources/kv/list {"namespace":"$N"})"},
    {"locks", level::read_write,
     R"(POST /api/v1/locks {"operations":[{"op":"acquire","name":"mine.l","ttlSeconds":9}]})",
     namespaces},
    {"timers", level::write,
     R"(POST /api/v1/timers {"operations":[{"op":"schedule","queue":"$Q","timerKey":"new","delayMs":900000,"data":1}]})"},
    {"listAllTimers", level::read, "GET /api/v1/timers", 0, lists},
    {"listTimers", level::read, "GET /api/v1/timers/$Q"},
    {"getTimer", level::read, "GET /api/v1/timers/$Q/t"},
    {"fireTimer", level::read_write,
     R"(POST /api/v1/timers/$Q/t {"fire":true})"},
    {"cancelTimer", level::read_write, "DELETE /api/v1/timers/$Q/t"},
    {"deleteGroupInQueue", level::admin,
     "DELETE /api/v1/consumer-groups/$G/queues/$Q"},
    {"deleteGroup", level::admin, "DELETE /api/v1/consumer-groups/$G", queues},
    {"deleteQueue", level::admin, "DELETE /api/v1/resources/queues/$Q"},
  };
}

std::vector<row> node_rows() {
  std::vector<row> rows = {
    {"health", level::open, "GET /health"},
    {"liveness", level::open, "GET /livez"},
    {"metrics", level::read, "GET /metrics"},
    {"getOpenApi", level::read, "GET /openapi.json"},
    {"console", level::open, "GET /"},
    {"headConsole", level::open, "HEAD /"},
    {"ping", level::read, "GET /status"},
    {"whoAmI", level::any_token, "GET /auth/me"},
  };
  using entry = std::pair<const char*, const char*>;
  for (const auto& [operation, target] : std::vector<entry>{
         {"prometheus", "/metrics/prometheus"},
         {"getOverview", "/api/v1/resources/overview"},
         {"listTraceNames", "/api/v1/traces/names"},
         {"listTracesByName", "/api/v1/traces/by-name/n"},
         {"getRaftStatus", "/api/v1/raft/status"},
         {"listRaftMembers", "/api/v1/raft/members"},
         {"getLiveness", "/api/v1/raft/liveness"},
         {"listNeeds", "/api/v1/needs"},
         {"listEvents", "/api/v1/events"},
         {"getTopology", "/api/v1/topology"},
         {"listWorkers", "/api/v1/workers"},
         {"getStatus", "/api/v1/status"},
         {"listQueueStatus", "/api/v1/status/queues"},
         {"getQueueStatus", "/api/v1/status/queues/mine.q"},
         {"getMessageCounts", "/api/v1/status/analytics"},
         {"getWorkerMetrics", "/api/v1/analytics/worker-metrics"},
         {"getSystemMetrics", "/api/v1/analytics/system-metrics"},
         {"getWorkload", "/api/v1/analytics/workload"},
         {"getRetention", "/api/v1/analytics/retention"},
         {"getQueueOps", "/api/v1/analytics/queue-ops"},
         {"getGroupOps", "/api/v1/analytics/group-ops"},
         {"getCommitLatency", "/api/v1/analytics/commit-latency"},
         {"getQueueLag", "/api/v1/analytics/queue-lag"},
         {"getParkedPops", "/api/v1/analytics/queue-parked-replicas"},
         {"getPartitionLiveness", "/api/v1/analytics/partition-liveness"}})
    rows.push_back(
      {operation, level::read, std::string{"GET "} + target, everything});
  for (const auto& [operation, request] : std::vector<entry>{
         {"getMembers", "GET /api/v1/system/raft/membership"},
         {"addLearner", "POST /api/v1/system/raft/membership/learners {"},
         {"promoteLearners", "POST /api/v1/system/raft/membership/promote {"},
         {"setVoters", "PUT /api/v1/system/raft/membership/voters {"},
         {"removeMember", "DELETE /api/v1/system/raft/membership/members/9"},
         {"makeBackup", "POST /api/v1/admin/backups {"},
         {"getBackupSchedule", "GET /api/v1/admin/backups/schedule"},
         {"requestArchiveBase", "POST /api/v1/admin/archive/base"},
         {"purgePlaintext", "POST /api/v1/admin/encryption/purge"},
         {"enableEncryption", "POST /api/v1/admin/encryption {"},
         {"getEncryption", "GET /api/v1/admin/encryption"},
         {"scanEncryptionKeys", "POST /api/v1/admin/encryption/scan {"},
         {"raiseFormat", "POST /api/v1/admin/format {"},
         {"moveClock", "POST /api/v1/admin/clock {"},
         {"listActors", "GET /api/v1/admin/actors"},
         {"showActor", "GET /api/v1/admin/actors/raft/0"},
         {"passivateActor", "POST /api/v1/admin/actors/raft/0/passivate"},
         {"inspectGroups", "GET /api/v1/admin/groups"},
         {"transferLeadership", "POST /api/v1/admin/groups/0/transfer {"},
         {"listRecentTransactions", "GET /api/v1/admin/transactions/recent"},
         {"showSupervision", "GET /api/v1/admin/tree"}})
    rows.push_back({operation, level::admin, request, everything});
  return rows;
}

std::vector<row> all_rows() {
  std::vector<row> rows;
  for (const auto& part : {message_rows(), resource_rows(), node_rows()})
    rows.insert(rows.end(), part.begin(), part.end());
  return rows;
}

bool contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

unsigned names_in(const std::string& request) {
  unsigned out = 0;
  for (const auto& [placeholder, names] :
       std::map<std::string, unsigned>{{"$Q", queues},
                                       {"$P", queues},
                                       {"$G", groups},
                                       {"$N", namespaces},
                                       {"$L", queues | groups},
                                       {"$D", queues | groups},
                                       {"$M", queues | groups}})
    if (contains(request, placeholder))
      out |= names;
  return out;
}

bool permits(const std::string& role, level required) {
  return required <= level::any_token || role == "admin" ||
         (role == "read-write" && required != level::admin) ||
         (role == "read-only" && required == level::read) ||
         (role == "write-only" && required == level::write);
}

constexpr const char* secret = "a secret of the scope tests";

broker::environment with_tokens(broker::environment more = {}) {
  more["JWT_ENABLED"] = "true";
  more["JWT_SECRET"] = secret;
  return more;
}

std::string header_for(const std::string& role, const std::string& claim) {
  const auto scope = claim.empty() ? "" : R"(,"queen":)" + claim;
  return "Authorization: Bearer " +
         signer{secret}.sign(R"({"role":")" + role + '"' + scope + "}") +
         "\r\n";
}

/// A token that is limited to `mine.*` for the kinds in `limits`.
std::string limited_to_mine(const std::string& role, unsigned limits) {
  std::string members;
  for (const auto& [kind, name] : std::map<unsigned, std::string>{
         {queues, "queues"}, {groups, "groups"}, {namespaces, "kv"}})
    members.append(members.empty() ? "\"" : ",\"")
      .append(name)
      .append(limits & kind ? R"(":["mine.*"])" : R"(":["*"])");
  return header_for(role, limits == 0 ? "" : "{" + members + "}");
}

/// Queues, groups and namespaces named `mine.*` and `other.*`. Each group has a
/// partition in each queue, with a dead letter, a lease and a trace.
class fixture {
public:
  explicit fixture(const broker& node) : port_(node.port()), api_(port_) {}

  void fill() {
    for (const unsigned foreign : {0u, queues | namespaces}) {
      must(
        foreign,
        R"(POST /api/v1/configure {"queue":"$Q","namespace":"$Q","task":"$Q","options":{"leaseTime":3600}})");
      must(foreign, R"(PUT /api/v1/kv/$N/k {"value":1,"forever":true})");
      must(
        foreign,
        R"(POST /api/v1/timers {"operations":[{"op":"schedule","queue":"$Q","timerKey":"t","delayMs":900000,"data":1}]})");
    }
    for (const unsigned foreign : {0u, queues, groups, queues | groups})
      fill_partition(foreign);
  }

  /// `foreign` selects the kinds for which `other.*` names are used.
  api_response send(unsigned foreign, std::string request,
                    const std::string& token) {
    auto values = ids_[foreign & (queues | groups)];
    values["$Q"] = foreign & queues ? "other.q" : "mine.q";
    values["$G"] = foreign & groups ? "other.g" : "mine.g";
    values["$N"] = foreign & namespaces ? "other.n" : "mine.n";
    values["$R"] = foreign & groups ? "p1" : "p0";
    for (const auto& [placeholder, value] : values)
      while (contains(request, placeholder))
        request.replace(request.find(placeholder), placeholder.size(), value);
    if (request.starts_with("HEAD"))
      return head(request, token);
    const auto method_end = request.find(' ');
    const auto target_end =
      std::min(request.find(' ', method_end + 1), request.size());
    return api_.call_with_retry(
      request.substr(0, method_end),
      request.substr(method_end + 1, target_end - method_end - 1),
      request.substr(std::min(target_end + 1, request.size())), token);
  }

  api_response must(unsigned foreign, const std::string& request) {
    auto response = send(foreign, request, admin_);
    INFO(request << "\n" << response.body);
    REQUIRE(response.status / 100 == 2);
    return response;
  }

  /// Everything that a request of the table could change.
  std::string dump() {
    std::string out;
    for (const auto* target :
         {"messages", "dlq", "timers", "consumer-groups", "consumer-groups/$G",
          "resources/kv/namespaces", "traces/$P/dead", "messages/$P/leased",
          "pop/queue/$Q?consumerGroup=$G&explain=true"})
      for (const unsigned foreign : {0u, queues, groups, queues | groups})
        out += must(foreign, std::string{"GET /api/v1/"} + target).body;
    return out;
  }

private:
  api_response head(const std::string& request,
                    const std::string& token) const {
    http_client connection{port_, 90};
    connection.send_raw(request + " HTTP/1.1\r\nHost: localhost\r\n" + token +
                        "\r\n");
    api_response out;
    out.status = static_cast<int>(connection.read_response(true).status);
    return out;
  }

  void fill_partition(unsigned foreign) {
    const std::string pop = "GET "
                            "/api/v1/pop/queue/$Q/partition/"
                            "$R?consumerGroup=$G&batch=1&subscriptionMode=all";
    auto& ids = ids_[foreign];
    must(
      foreign,
      R"(POST /api/v1/push {"items":[{"queue":"$Q","partition":"$R","transactionId":"dead","payload":1},{"queue":"$Q","partition":"$R","transactionId":"leased","payload":2}]})");
    const auto first = must(foreign, pop).json();
    ids["$P"] = ids["$M"] = first["partitionId"].GetString();
    ids["$L"] = first["leaseId"].GetString();
    must(
      foreign,
      R"(POST /api/v1/ack {"transactionId":"dead","partitionId":"$P","consumerGroup":"$G","leaseId":"$L","status":"dlq","error":"failed"})");
    ids["$L"] = must(foreign, pop).json()["leaseId"].GetString();
    ids["$D"] = must(foreign, "GET /api/v1/dlq?queue=$Q&consumerGroup=$G")
                  .json()["messages"][0]["id"]
                  .GetString();
    for (const auto* group : {"mine.g", "other.g"})
      must(
        foreign,
        R"(POST /api/v1/traces {"transactionId":"dead","partitionId":"$P","data":1,"consumerGroup":")" +
          std::string{group} + "\"}");
  }

  uint16_t port_;
  client api_;
  const std::string admin_ = header_for("admin", "");
  std::map<unsigned, std::map<std::string, std::string>> ids_;
};

/// Sends the requests of the table that must be rejected, or all the others.
void check_table(fixture& data, bool rejections) {
  const auto rows = all_rows();
  for (const std::string role :
       {"none", "read-only", "write-only", "read-write", "admin"})
    for (const unsigned limits : {0u, queues, groups, namespaces, everything}) {
      const auto token = limited_to_mine(role, limits);
      for (const auto& entry : rows)
        // Nothing foreign, then one kind at a time.
        for (const unsigned foreign : {0u, queues, groups, namespaces}) {
          const bool forbidden = !permits(role, entry.required);
          const bool denied = ((foreign | entry.spans) & limits) != 0;
          if ((foreign != 0 &&
               (forbidden || !(foreign & names_in(entry.request)))) ||
              (forbidden || denied) != rejections)
            continue;
          const auto response = data.send(foreign, entry.request, token);
          INFO(role << ", limits " << limits << ", foreign " << foreign << ": "
                    << entry.request << "\n"
                    << response.body.substr(0, 300));
          if (!rejections) {
            CHECK((response.status >= 200 && response.status != 401 &&
                   response.status != 403 && response.status < 500));
            continue;
          }
          CHECK(response.status == 403);
          if (!entry.request.starts_with("HEAD"))
            CHECK(contains(response.body, forbidden
                                            ? R"("code":"forbidden")"
                                            : R"("code":"scope_denied")"));
        }
    }
}

} // namespace

TEST_CASE("the access table covers every route of the OpenAPI document") {
  std::ifstream file{source_dir() + "/docs/openapi.json"};
  api_response text;
  text.body.assign(std::istreambuf_iterator<char>{file}, {});
  const auto document = text.json();
  std::set<std::string> documented, covered;
  for (const auto& path : document["paths"].GetObject())
    for (const auto& method : path.value.GetObject())
      documented.insert(method.value["operationId"].GetString());
  for (const auto& entry : all_rows())
    covered.insert(entry.operation);
  for (const auto& operation : documented) {
    INFO("add " << operation << " to the table in this file");
    CHECK(covered.erase(operation) == 1);
  }
  CHECK(covered.empty());
}

TEST_CASE(
  "a request beyond its token's role or scope is a 403 and writes nothing") {
  broker node{with_tokens({{"QUEEN_CLOCK", "manual"}})};
  fixture data{node};
  data.fill();
  const auto before = data.dump();
  for (const auto& entry : all_rows()) {
    INFO(entry.request);
    CHECK(data.send(0, entry.request, "").status ==
          (entry.required == level::open ? 200 : 401));
  }
  check_table(data, true);
  CHECK(data.dump() == before);
  check_table(data, false);
}

TEST_CASE("lists show only what is in scope") {
  broker node{with_tokens()};
  fixture data{node};
  data.fill();
  for (const auto& entry : all_rows()) {
    if (!entry.lists)
      continue;
    const auto all =
      data.send(0, entry.request, limited_to_mine("read-only", 0));
    const auto mine =
      data.send(0, entry.request, limited_to_mine("read-only", everything));
    INFO(entry.request << "\n" << mine.body);
    CHECK(mine.status == 200);
    CHECK(contains(mine.body, "mine."));
    CHECK_FALSE(contains(mine.body, "other."));
    CHECK(mine.body != all.body);
  }
}

TEST_CASE("the scope applies to binary bodies") {
  broker node{with_tokens()};
  auto api = node.connect();
  const auto token = limited_to_mine("read-write", queues);
  for (const std::string queue : {"mine.q", "other.q"}) {
    const auto messages =
      body_writer{}
        .number(uint32_t{2})
        .raw(compressed_group("mine.q", "p", {{"", "1"}}))
        .raw(compressed_group(queue, "p2", {{"", "2", {}, 2}}))
        .str();
    const auto push =
      body_writer{}.raw("QPB1").number(uint8_t{8}).raw(messages).str();
    const auto transaction = body_writer{}
                               .raw("QTB1")
                               .number(uint8_t{0})
                               .text<uint32_t>("{}")
                               .raw(messages)
                               .str();
    const bool mine = queue == "mine.q";
    CHECK(api.call("POST", "/api/v1/push", push, token).status ==
          (mine ? 201 : 403));
    CHECK(api.call("POST", "/api/v1/transaction", transaction, token).status ==
          (mine ? 200 : 403));
  }
}

TEST_CASE("requests within the scope have their usual effect") {
  broker node{with_tokens()};
  fixture data{node};
  data.fill();
  const auto token = limited_to_mine("read-write", everything);
  const auto body_of = [&](const std::string& request) {
    return data.send(0, request, token).body;
  };
  const std::string ack =
    R"(POST /api/v1/ack {"transactionId":"leased","consumerGroup":"$G","leaseId":"$L","partitionId":)";
  CHECK(contains(body_of("POST /api/v1/lease/$L/extend"), R"("success":true)"));
  CHECK(contains(body_of(ack + R"("999999"})"), "unknown_partition"));
  CHECK(
    contains(body_of(ack + R"("$P","status":"dlq"})"), R"("success":true)"));
  CHECK(
    contains(body_of("POST /api/v1/lease/$L/extend"), R"("success":false)"));
  CHECK(contains(body_of("POST /api/v1/messages/$M/dead/retry"),
                 R"("result":"moved")"));
  CHECK(contains(body_of("POST /api/v1/dlq/$D/replay"), R"("result":"gone")"));
  CHECK(contains(body_of("DELETE /api/v1/messages/$M/leased"),
                 R"("success":true)"));
  CHECK(contains(body_of("DELETE /api/v1/messages/$M/leased"),
                 R"("code":"not_found")"));
  CHECK(
    data
      .send(0, R"(POST /api/v1/locks {"operations":[{"op":"get","name":"l"}]})",
            header_for("read-write", R"({"kv":["queen-locks"]})"))
      .status == 200);
  const auto malformed = data.send(
    0, "GET /api/v1/dlq", header_for("admin", R"({"queue":["mine.*"]})"));
  CHECK(malformed.status == 401);
  CHECK(contains(malformed.body, R"("code":"invalid_token")"));
}

TEST_CASE("no response names a consumer group outside the scope") {
  broker node{with_tokens()};
  fixture data{node};
  data.fill();
  const auto token = limited_to_mine("read-write", groups);
  const auto check_hidden = [&](unsigned foreign, const std::string& request,
                                const std::string& expected) {
    const auto body = data.send(foreign, request, token).body;
    INFO(request << "\n" << body);
    CHECK(contains(body, expected));
    CHECK_FALSE(contains(body, "other.g"));
  };
  const std::string dry_run =
    R"(POST /api/v1/dlq/replay {"queue":"$Q","consumerGroup":"$G","deliverTo":"all","dryRun":true})";
  CHECK(contains(data.must(0, dry_run).body, "other.g"));
  check_hidden(0, dry_run, R"("matched":1)");

  const std::string ack =
    R"({"transactionId":"leased","partitionId":"$P","leaseId":"$L","consumerGroup":"mine.g"})";
  CHECK(contains(data.must(groups, "POST /api/v1/ack " + ack).body, "other.g"));
  check_hidden(groups, "POST /api/v1/ack " + ack, R"("code":"wrong_group")");
  const auto transaction = R"({"operations":[)" + ack_operation(ack) + "]}";
  for (const auto& request :
       {"POST /api/v1/transaction " + transaction,
        "POST /api/v1/transaction?explain=true " + transaction,
        R"(POST /api/v1/steps {"steps":[)" + transaction + "]}"})
    check_hidden(groups, request, "another consumer group");

  // The copy of another group's dead letter names that group.
  const auto replayed =
    data.must(groups, R"(POST /api/v1/dlq/$D/replay {"deliverTo":"all"})")
      .json();
  const std::string copy = replayed["replayedAs"]["transaction_id"].GetString();
  const std::string hidden = R"("consumerGroup":"","createdAt")";
  check_hidden(groups, "GET /api/v1/messages?queue=$Q", hidden);
  check_hidden(groups, "GET /api/v1/messages/$P/" + copy, hidden);
  check_hidden(
    groups,
    R"(POST /api/v1/steps {"steps":[{"operations":[{"type":"push","items":[]}]}],"next":{"queue":"$Q","partition":"$R","consumerGroup":"mine.next","subscriptionMode":"all"}})",
    hidden);
  check_hidden(groups,
               "GET /api/v1/pop/queue/$Q/partition/$R?consumerGroup=mine.g",
               hidden);
  data.must(
    groups,
    R"(POST /api/v1/ack {"partitionId":"$P","consumerGroup":"mine.g","status":"dlq","through":true,"transactionId":")" +
      copy + "\"}");
  check_hidden(groups, "GET /api/v1/dlq", hidden);
}

TEST_CASE("a follower that lags resolves ids against the leader's state") {
  cluster nodes{3, with_tokens()};
  const int leader = nodes.wait_for_leader();
  const int follower = leader % 3 + 1;
  nodes.pause(follower);
  fixture data{nodes.node(leader)};
  data.fill();
  const auto token = limited_to_mine("read-write", everything);
  const auto extend_on_follower = [&](unsigned foreign) {
    const auto held =
      data
        .must(
          foreign,
          "GET /api/v1/pop/queue/$Q/partition/$R?consumerGroup=$G&explain=true")
        .json();
    const auto target =
      "/api/v1/lease/" +
      std::string{held["partitions"][0]["leaseId"].GetString()} + "/extend";
    return std::async(std::launch::async, [&, target] {
      return nodes.node(follower).connect().call_with_retry("POST", target, {},
                                                            token);
    });
  };
  auto foreign = extend_on_follower(queues), own = extend_on_follower(0);
  nodes.resume(follower);
  CHECK(foreign.get().status == 403);
  CHECK(contains(own.get().body, R"("success":true)"));
  // A lease that the leader does not know either gets the usual response.
  const auto unknown = nodes.node(follower).connect().call_with_retry(
    "POST", "/api/v1/lease/0198c0de-0000-7000-8000-000000000000/extend", {},
    token);
  INFO(unknown.status << " " << unknown.body);
  CHECK(contains(unknown.body, R"("success":false)"));
  CHECK(unknown.status == 200);
}

} // namespace scope_test
