// Every option of the SDK's calls appears in the request that the call sends.

#include "tests/client/mock_server.hpp"

#include <queen/client.hpp>

#include <catch2/catch.hpp>

#include <string>

namespace options_test {

using namespace queen::sdk;
using namespace std::chrono_literals;
using Catch::Contains;

namespace {

/// Removes the quotes from JSON text, which keeps the expectations readable.
std::string unquoted(std::string text) {
  std::erase(text, '"');
  return text;
}

/// A client of a server that rejects each request with its text as the error.
struct echoed_client {
  queen::test::mock_server server{[](const queen::test::mock_request& request) {
    const auto text = request.target + " " + unquoted(request.body);
    return queen::test::mock_response{400, R"({"code":"bad_request","error":)" +
                                             json_string(text) + "}"};
  }};
  queen::sdk::client broker{"http://127.0.0.1:" +
                            std::to_string(server.port())};
};

} // namespace

TEST_CASE_METHOD(echoed_client, "queue and message options are sent") {
  CHECK_THROWS_WITH(
    broker.configure({"q",
                      {2s,
                       3,
                       4s,
                       5,
                       6s,
                       {{"windowBuffer", "1"}},
                       false,
                       7s,
                       1.5,
                       8s,
                       0.25,
                       9}}),
    Contains("{leaseTime:2,retryLimit:3,retryDelay:4000,deliveryLimit:5,"
             "dedupWindowSeconds:6,idlePartitionSeconds:7,retryDelayMax:8000,"
             "maxStoredBytes:9,unordered:false,retryBackoff:1.5,"
             "retryJitter:0.25,windowBuffer:1}"));
  CHECK_THROWS_WITH(
    broker.push_one("q", {"5", "p", {{"a", "b"}}, "id", "trace"}),
    Contains("{queue:q,partition:p,transactionId:id,traceId:trace,"
             "headers:{a:b},payload:5}"));
  CHECK_THROWS_WITH(
    broker.pop("q", {"g", "p", 7, 3, 9s, 1min, "new", "w"}),
    Contains("/q/partition/p?consumerGroup=g&batch=7&partitions=3&"
             "subscriptionMode=new&where=w&leaseSeconds=60&wait=true&"
             "timeout=9000 "));
  CHECK_THROWS_WITH(broker.pop("q", {.from = "2100-01-01"}),
                    Contains("subscriptionFrom=2100-01-01"));
  CHECK_THROWS_WITH(broker.ack(message{}, {ack_status::retry, "busy", 2s}),
                    Contains("status:retry,error:busy,delayMs:2000}"));
  CHECK_THROWS_WITH(broker.ack(message{}, {.through = true}),
                    Contains("status:completed,through:true}"));
  CHECK_THROWS_WITH(broker.renew("l", 1min),
                    Contains("/lease/l/extend {seconds:60}"));
  CHECK_THROWS_WITH(broker.dead_letters("q", "g", 7, 3),
                    Contains("?queue=q&consumerGroup=g&limit=7&offset=3 "));
  CHECK_THROWS_WITH(broker.replay("d"), Contains("/dlq/d/replay {}"));
  CHECK_THROWS_WITH(broker.ensure_flow("q", "g", {.concurrency = 2}),
                    Contains("/g/queues/q/flow?keepKeys=true {concurrency:2,"));
}

TEST_CASE_METHOD(echoed_client, "timer options are sent") {
  const timer entry{"k", "5", 2s, 3s, "@daily", "CET", "p", {{"a", "b"}}, "id"};
  const std::string fields =
    ",queue:q,timerKey:k,partition:p,txn:id,delayMs:2000,every:3000,"
    "cron:@daily,timeZone:CET,headers:{a:b},payload:NQ==}";
  CHECK_THROWS_WITH(broker.schedule("q", entry),
                    Contains("op:schedule" + fields));
  CHECK_THROWS_WITH(broker.ensure("q", entry), Contains("op:ensure" + fields));
  CHECK_THROWS_WITH(
    broker.commit(
      transaction{}.schedule("q", entry).ensure("q", entry).cancel("q", "k")),
    Contains("op:schedule" + fields + ",{op:ensure" + fields +
             ",{op:cancel,queue:q,timerKey:k}"));
}

TEST_CASE_METHOD(echoed_client, "job filters are sent") {
  CHECK_THROWS_WITH(
    broker.jobs("q", {"dead", "g", "p", 7, "a"}),
    Contains("?status=dead&consumerGroup=g&partition=p&limit=7&after=a "));
  CHECK_THROWS_WITH(broker.cancel_jobs("q", {"waiting", "p"}),
                    Contains("{all:true,status:waiting,partition:p}"));
  CHECK_THROWS_WITH(broker.retry_jobs("q", "g"),
                    Contains("{all:true,consumerGroup:g}"));
  CHECK_THROWS_WITH(broker.job("q", "j").retry("g"),
                    Contains("{names:[j],consumerGroup:g}"));
  CHECK_THROWS_WITH(broker.job("q", "j").replay("g"),
                    Contains("{names:[j],dead:true,consumerGroup:g}"));
}

TEST_CASE_METHOD(echoed_client, "key and lock options are sent") {
  const std::string put = "{op:put,ns:n,key:k,value:5,ttlSeconds:60,expect:3";
  const std::string remove = "{op:delete,ns:n,key:k,expect:3";
  const std::string incr =
    "{op:incr,ns:n,key:k,delta:2,min:0,max:8,forever:true";
  CHECK_THROWS_WITH(broker.put("n", "k", "5", 1min, 3), Contains(put));
  CHECK_THROWS_WITH(broker.remove("n", "k", 3), Contains(remove));
  CHECK_THROWS_WITH(broker.incr("n", "k", 2, forever, {0, 8}), Contains(incr));
  for (const auto* prefix : {"", "k"})
    CHECK_THROWS_WITH(broker.get_prefix("n", prefix, "a", 7),
                      Contains("after:a,limit:7}"));

  const permit lock{"l", "me", 2, 7};
  CHECK_THROWS_WITH(broker.acquire("l", "me", 1min, 3),
                    Contains("owner:me,ttlSeconds:60,limit:3,name:l}"));
  CHECK_THROWS_WITH(broker.renew(lock, 1min),
                    Contains("owner:me,ttlSeconds:60,slot:2,token:7,name:l}"));
  CHECK_THROWS_WITH(broker.release(lock), Contains("slot:2,token:7,name:l}"));

  transaction writes;
  writes.put("n", "k", "5", 1min, 3)
    .remove("n", "k", 3)
    .incr("n", "k", 2, forever, {0, 8})
    .once("n", "o", 1h)
    .guard(lock)
    .strict();
  const auto body = unquoted(transaction{}.append(writes).body());
  for (const auto& write : {put, remove, incr})
    CHECK_THAT(body, Contains(write + "}"));
  CHECK_THAT(body, Contains("key:o,value:true,ttlSeconds:3600,expect:0}"));
  CHECK_THAT(body, Contains("ns:queen-locks,key:l#2,expect:7}"));
  CHECK_THAT(body, Contains("strict:true"));
}

} // namespace options_test
