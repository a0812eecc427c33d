#!/bin/sh
# Two workers process a payment that its provider delivers twice, and one lease
# expires along the way. The result is exactly one receipt, one state update and
# one reminder.
#
#   docs/examples/payments.sh [http://127.0.0.1:6632]
#
# Needs curl and jq, and a running broker. Each run uses its own queues.
set -eu
base="${1:-http://127.0.0.1:6632}/api/v1"
run="$(date +%s)-$$"
payments="payments-$run" receipts="receipts-$run" reminders="reminders-$run"

say() { printf '\n-- %s\n' "$*"; }
fail() { printf 'FAILED: %s\n' "$*" >&2; exit 1; }
post() { curl -sS -X POST "$base/$1" -H 'Content-Type: application/json' -d "$2"; }
# expect NAME ACTUAL EXPECTED
expect() { [ "$2" = "$3" ] || fail "$1 is '$2', expected '$3'"; echo "   $1: $2"; }

# The transaction for one message: the ack, fenced by its lease; the receipt; the
# state; the reminder; and a marker that admits each payment only once.
step() { # MESSAGE (as returned by the pop) -> the body of the transaction
  echo "$1" | jq -c --arg receipts "$receipts" --arg reminders "$reminders" \
    --arg ns "run-$run" '{
    operations: [
      {type: "ack", transactionId, partitionId, consumerGroup, leaseId,
       status: "completed"},
      {type: "push", queue: $receipts, partition: .data.customer,
       payload: {order: .data.order, payment: .data.payment}}],
    kv: [
      {op: "putIfAbsent", ns: $ns, key: ("payment/" + .data.payment),
       value: true, ttlSeconds: 2592000, required: true},
      {op: "put", ns: $ns, key: ("order/" + .data.order),
       value: {status: "paid"}, forever: true},
      {op: "incr", ns: $ns, key: "paid", delta: 1, forever: true}],
    timers: [
      {op: "schedule", queue: $reminders, timerKey: .data.order,
       delaySeconds: 86400, payload: {order: .data.order}}]}'
}

say "the provider delivers payment p-1 twice, under two event ids"
for event in evt-1 evt-2; do
  post push '{"items":[{"queue":"'"$payments"'","partition":"customer-42","transactionId":"'"$event"'",
    "payload":{"payment":"p-1","order":"o-7","customer":"customer-42"}}]}' |
    jq -r '"   \(.[0].transactionId) \(.[0].status) at offset \(.[0].offset)"'
done

pop() { # LEASE_SECONDS -> the first message, empty when there is none
  curl -sS "$base/pop/queue/$payments?consumerGroup=billing&batch=1&leaseSeconds=$1&wait=true&timeout=10000" |
    jq -c '.messages[0]'
}

say "worker A leases the first event for one second, and stalls"
slow="$(pop 1)"
expect "A has" "$(echo "$slow" | jq -r .transactionId)" evt-1

say "the lease expires, and worker B receives the same message"
again="$(pop 60)"
expect "B has" "$(echo "$again" | jq -r .transactionId)" evt-1
expect "deliveryAttempt" "$(echo "$again" | jq -r .deliveryAttempt)" 2

say "A resumes and commits: its lease has expired, so nothing is written"
expect "A's rollback reason" "$(post transaction "$(step "$slow")" | jq -r .reason)" rejected_ack
expect "state so far" "$(curl -sS "$base/kv/run-$run/order/o-7" | jq -r .found)" false

say "B commits the ack, receipt, state and reminder in one log entry"
expect "B committed" "$(post transaction "$(step "$again")" | jq -r .success)" true

say "the second event for the same payment rolls back, because the marker exists"
second="$(pop 60)"
expect "next is" "$(echo "$second" | jq -r .transactionId)" evt-2
verdict="$(post transaction "$(step "$second")")"
expect "reason" "$(echo "$verdict" | jq -r .reason)" kv_precondition
expect "kvReason" "$(echo "$verdict" | jq -r .kvReason)" exists

say "its ack rolled back with the rest, so it is acked separately"
ack="$(echo "$second" | jq -c '{transactionId, partitionId, consumerGroup, leaseId}')"
expect "acked" "$(post ack "$ack" | jq -r '.[0].success')" true

say "the result: one receipt, one state update, one reminder, and an empty queue"
expect "receipts" "$(post fetch '{"entries":[{"queue":"'"$receipts"'","partition":"customer-42","offset":0}]}' | jq '.entries[0].records | length')" 1
expect "order o-7" "$(curl -sS "$base/kv/run-$run/order/o-7" | jq -r .value.status)" paid
expect "paid orders" "$(curl -sS "$base/kv/run-$run/paid" | jq -r .value)" 1
expect "reminders" "$(curl -sS "$base/timers/$reminders?mode=count" | jq -r .count)" 1
expect "left to pop" "$(curl -sS -o /dev/null -w '%{http_code}' "$base/pop/queue/$payments?consumerGroup=billing")" 204
echo
echo "ok"
