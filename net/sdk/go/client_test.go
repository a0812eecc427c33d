package queen_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"queen"
	"queen/queentest"
)

func scripted(t *testing.T, handler http.HandlerFunc) *queen.Client {
	server := httptest.NewServer(handler)
	client := must(queen.NewClient([]string{server.URL}, quiet, queen.RequestBackoff(0)))
	t.Cleanup(func() {
		client.Close()
		server.Close()
	})
	return queen.SkipLevelCheck(client)
}

func writes(client *queen.Client) []func(context.Context) error {
	return []func(context.Context) error{
		func(ctx context.Context) error { return errorOf(output.Push(ctx, client, 1)) },
		func(ctx context.Context) error { return errorOf(client.Put(ctx, "ns", "key", 1, time.Hour)) },
		func(ctx context.Context) error { return output.Schedule(ctx, client, "key", 1, queen.Timing{}) },
		func(ctx context.Context) error { return client.Ack(ctx, queen.Delivery{}, nil) },
	}
}

type hidden struct{ n int }

func TestBadInputFailsBeforeAnyRequest(t *testing.T) {
	ctx, client := t.Context(), scripted(t, func(_ http.ResponseWriter, r *http.Request) { t.Error("sent", r.URL) })
	cycle := map[string]any{}
	cycle["self"] = cycle
	for _, value := range []any{math.NaN(), make(chan int), cycle, "\xff", map[string]int{"\xff": 1}, []struct{ S string }{{"\xff"}}, raw("\"\xff\""), raw("{"), hidden{1}, []any{&hidden{}}} {
		is(t, errorOf(output.PushBatch(ctx, client, []queen.Item[any]{{Data: 1}, {Data: value}})), queen.ErrInvalidPayload)
		tx := client.NewTx(ctx)
		tx.Put("ns", "key", value, time.Hour)
		contains(t, tx.Commit(ctx), "the value of key")
	}
	stateful := func(state queen.State[int], group string) error {
		return queen.NewStatefulWorker(client, input, group, state, func(context.Context, queen.Message[int], *queen.Step, *int) error { return nil }).Run(ctx)
	}
	for text, err := range map[string]error{
		"Lease is 30ns, but must be at least 1s; write a duration such as 30*time.Second": newWorker(client, succeed, queen.Lease(30)).Run(ctx),

		"Delay is 30ns":          errorOf(output.Push(ctx, client, 1, queen.Delay(30))),
		"no exported field":      queen.NewWorker(client, queen.DefineQueue[hidden]("q"), "g", func(context.Context, queen.Message[hidden], *queen.Step) error { return nil }).Run(ctx),
		"State.Initial":          queen.NewStatefulWorker(client, input, "g", queen.State[hidden]{Namespace: "ns", Forever: true}, func(context.Context, queen.Message[int], *queen.Step, *hidden) error { return nil }).Run(ctx),
		"Concurrency is 0":       newWorker(client, succeed, queen.Concurrency(0)).Run(ctx),
		"State.TTL is 30ns":      stateful(queen.State[int]{Namespace: "ns", TTL: 30}, "g"),
		"one of TTL and Forever": stateful(queen.State[int]{Namespace: "ns"}, "g"),
		"group is empty":         stateful(queen.State[int]{Namespace: "ns", Forever: true}, ""),
		"TTL is 0s":              errorOf(client.Put(ctx, "ns", "key", 1, 0)),
		"lock's TTL is 30ns":     errorOf(client.Lock(ctx, "lock", 30)),
		"LeaseTime is 30ns":      errorOf(queen.DefineQueue[int]("q", queen.LeaseTime(30)).Push(ctx, client, 1)),
		"name is empty":          errorOf(queen.Queue[int]{}.Push(ctx, client, 1)),
		"not valid UTF-8":        errorOf(output.Push(ctx, client, 1, queen.Partition("\xff"))),
		"payload is null":        errorOf(queen.DefineQueue[*payment]("q").Push(ctx, client, nil)),
		"workflow's name":        errorOf(queen.DefineWorkflow[int, int]("A").Start(ctx, client, "id", 1)),
		"run's id":               queen.DefineWorkflow[int, int]("a").Cancel(ctx, client, ""),
		"levels deep":            queen.DefineWorkflow[int, int]("a").Signal(ctx, client, "id", "s", raw(strings.Repeat("[", 101)+strings.Repeat("]", 101))),
	} {
		contains(t, err, text)
	}
	for _, address := range []string{"", "localhost:6632", "ftp://a", "http://", "http://a:99999", "http://a,http://b", "http://user:secret@a"} {
		err := errorOf(queen.NewClient([]string{address}))
		contains(t, err, "URL")
		equal(t, strings.Contains(err.Error(), "secret"), false)
	}
}

func TestACancelledWriteHasAnUnknownOutcomeOnlyIfItWasSent(t *testing.T) {
	cancels := make(chan context.CancelFunc, 1)
	for _, write := range writes(scripted(t, func(_ http.ResponseWriter, r *http.Request) {
		io.ReadAll(r.Body)
		(<-cancels)()
		<-r.Context().Done()
	})) {
		ctx, cancel := context.WithCancel(t.Context())
		cancels <- cancel
		is(t, write(ctx), queen.ErrOutcomeUnknown, context.Canceled)
		equal(t, write(ctx), context.Canceled)
	}
}

func TestAForeignResponseIsAnErrorAndEveryResendHasTheSameKey(t *testing.T) {
	for _, body := range []string{"", "null", "{}", "[]", "[null]", `{"results":[]}`, `{"results":[{}]}`, "<html>", "redirect", "reset"} {
		keys := make(chan string, 10)
		for _, write := range writes(scripted(t, func(w http.ResponseWriter, r *http.Request) {
			keys <- r.URL.Path + r.Header.Get("Idempotency-Key") + string(must(io.ReadAll(r.Body)))
			switch body {
			case "redirect":
				http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
			case "reset":
				panic(http.ErrAbortHandler)
			}
			io.WriteString(w, body)
		})) {
			is(t, write(t.Context()), queen.ErrOutcomeUnknown)
			equal(t, len(keys), 3)
			first := <-keys
			equal(t, []string{<-keys, <-keys}, []string{first, first})
		}
	}
}

func TestCommitRepeatsItsKeyAndDoRepeatsNoWrite(t *testing.T) {
	keys := make(chan string, 10)
	client := scripted(t, func(w http.ResponseWriter, r *http.Request) {
		if keys <- r.Header.Get("Idempotency-Key"); len(keys) == 4 {
			io.WriteString(w, `{"success":true}`)
		}
	})
	tx := client.NewTx(t.Context())
	tx.Once("ns", "key", time.Hour)
	is(t, tx.Commit(t.Context()), queen.ErrOutcomeUnknown)
	is(t, errors.Join(tx.Commit(t.Context()), tx.Commit(t.Context())), nil)
	is(t, client.Do(t.Context(), "POST", "/any", nil, nil), queen.ErrOutcomeUnknown)
	first := <-keys
	equal(t, []any{<-keys, <-keys, <-keys, len(keys)}, []any{first, first, first, 1})
}

func TestCancelledPushesLoseNoOtherPushOfTheirRequest(t *testing.T) {
	b, errs := start(t), make([]error, 300)
	var done atomic.Int32
	for i := range errs {
		go func() {
			defer done.Add(1)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if i%2 == 1 {
				time.AfterFunc(time.Duration(i)*20*time.Microsecond, cancel)
			}
			errs[i] = errorOf(output.Push(ctx, b.Client, i))
		}()
	}
	eventually(t, func() bool { return int(done.Load()) == len(errs) })
	stored := map[int]int{}
	for _, i := range queentest.Payloads(b, queen.DefineQueue[int]("output")) {
		stored[i]++
	}
	for i, err := range errs {
		if i%2 == 0 || err == nil {
			equal(t, []any{err, stored[i]}, []any{nil, 1})
		} else if !errors.Is(err, queen.ErrOutcomeUnknown) {
			equal(t, stored[i], 0)
		}
	}
}

func TestKeysHonourTheirConditionsAndLifetimes(t *testing.T) {
	b, ctx := start(t), t.Context()
	version := must(b.Client.Put(ctx, "ns", "a/\ufffd", int64(1<<53), time.Minute, queen.IfVersion(0)))
	is(t, errorOf(b.Client.Put(ctx, "ns", "a/\ufffd", 1, time.Minute, queen.IfVersion(0))), queen.ErrConflict)
	equal(t, must(b.Client.Incr(ctx, "ns", "a/\ufffd", 1, queen.Forever)), 1<<53+1)
	is(t, b.Client.Delete(ctx, "ns", "a/\ufffd", queen.IfVersion(version)), queen.ErrConflict)
	is(t, errorOf(b.Client.Incr(ctx, "ns", "b", -1, queen.Forever, queen.AtLeast(0))), queen.ErrConflict)
	is(t, b.Client.Delete(ctx, "ns", "absent"), nil)
	b.Advance(2 * time.Minute)
	is(t, errorOf(b.Client.Get(ctx, "ns", "a/\ufffd", new(any))), queen.ErrNotFound)

	var refused *queen.Error
	equal(t, errors.As(b.Client.Delete(ctx, "No Namespace", "key"), &refused), true)
	equal(t, []any{refused.Status, refused.Code}, []any{400, "kv_bad_request"})

	var want, got []string
	for range 5 {
		tx := b.Client.NewTx(ctx)
		for range 50 {
			want = append(want, fmt.Sprintf("k%03d", len(want)))
			tx.Put("ns", want[len(want)-1], nil, queen.Forever)
		}
		is(t, tx.Commit(ctx), nil)
	}
	for row, err := range b.Client.Scan(ctx, "ns", "k") {
		got = append(got, must(row, err).Key)
	}
	equal(t, got, want)
}

func TestTimersCanBeReadCancelledAndRepeated(t *testing.T) {
	b, ctx := start(t), t.Context()
	is(t, output.Schedule(ctx, b.Client, "a/b", "YQ==", queen.Timing{Delay: time.Hour}), nil)
	is(t, output.Schedule(ctx, b.Client, "tick", "tick", queen.Timing{Cron: "0 * * * *", TimeZone: "Europe/Rome", Count: 2}), nil)
	equal(t, must(output.Timer(ctx, b.Client, "a/b")).Data, "YQ==")
	equal(t, []bool{must(output.CancelTimer(ctx, b.Client, "a/b")), must(output.CancelTimer(ctx, b.Client, "a/b"))}, []bool{true, false})
	is(t, errorOf(output.Timer(ctx, b.Client, "a/b")), queen.ErrNotFound)
	b.Advance(5 * time.Hour)
	equal(t, queentest.Payloads(b, output), []any{"tick", "tick"})
	equal(t, must(output.Pop(ctx, b.Client, queen.PopOptions{}))[0].Recurring(), true)
	is(t, output.Delete(ctx, b.Client), nil)
	equal(t, queentest.Payloads(b, output), nil)
}

func TestARecurringTimerWaitsForItsRuleAndKeepsItsNextRun(t *testing.T) {
	b, ctx := start(t), t.Context()
	for key, rule := range map[string]queen.Timing{"every": {Every: time.Hour}, "cron": {Cron: "7 3 * * *"}} {
		is(t, output.Schedule(ctx, b.Client, key, "tick", rule), nil)
		next := must(output.Timer(ctx, b.Client, key)).DeliverAt
		rule.Delay = 48 * time.Hour
		is(t, output.Schedule(ctx, b.Client, key, "tick", rule), nil)
		equal(t, must(output.Timer(ctx, b.Client, key)).DeliverAt, next)
	}
	equal(t, queentest.Payloads(b, output), nil)
}

func TestAPoppedMessageCanBeRenewedUntilItIsAcked(t *testing.T) {
	b, ctx := start(t), t.Context()
	pushJSON(b, "input", "1")
	options := queen.PopOptions{Group: "a b+c", Partition: "Default", Lease: time.Second, Wait: time.Minute, FromTime: time.Unix(1, 0)}
	message := must(input.Pop(ctx, b.Client, options))[0].Delivery
	equal(t, message.Group, options.Group)
	is(t, b.Client.Renew(ctx, message, time.Minute), nil)
	b.Advance(30 * time.Second)
	is(t, b.Client.Ack(ctx, message, queen.NonRetryable(errors.New("bad"))), nil)
	is(t, b.Client.Renew(ctx, message, time.Minute), queen.ErrLeaseLost)
	equal(t, queentest.DeadLetters(b, input)[0].Error, "bad")
	equal(t, len(must(input.Pop(ctx, b.Client, queen.PopOptions{Group: "new", FromNew: true}))), 0)
	message = must(input.Pop(ctx, b.Client, queen.PopOptions{Group: "late", Lease: time.Second}))[0].Delivery
	b.Advance(time.Minute)
	is(t, b.Client.Ack(ctx, message, nil), queen.ErrLeaseLost)
}

func TestAnAckPassesAnUnfinishedMessageOnlyWithAckThrough(t *testing.T) {
	b, ctx := start(t), t.Context()
	pushJSON(b, "input", "1", "2", "3", "4")
	popped := must(input.Pop(ctx, b.Client, queen.PopOptions{Group: "g", Batch: 4}))
	err := b.Client.Ack(ctx, popped[1].Delivery, nil)
	is(t, err, queen.ErrEarlierUnfinished)
	contains(t, err, "earlier_unfinished")
	contains(t, err, "AckThrough")
	equal(t, errors.Is(err, queen.ErrLeaseLost), false)
	is(t, b.Client.AckThrough(ctx, popped[1].Delivery, nil), nil)

	tx := b.Client.NewTx(ctx)
	tx.Ack(popped[2].Delivery, errors.New("declined"))
	tx.Ack(popped[3].Delivery, nil)
	output.Stage(tx, 4)
	is(t, tx.Commit(ctx), queen.ErrEarlierUnfinished)
	contains(t, tx.Commit(ctx), "NonRetryable")

	tx = b.Client.NewTx(ctx)
	tx.AckThrough(popped[3].Delivery, nil)
	is(t, tx.Commit(ctx), nil)
	b.Advance(time.Hour)
	equal(t, []int{len(must(input.Pop(ctx, b.Client, queen.PopOptions{Group: "g"}))), len(queentest.Payloads(b, output))}, []int{0, 0})
}

func TestOnlyALostOnceIsReportedAsAlreadyMarked(t *testing.T) {
	b, ctx := start(t), t.Context()
	must(b.Client.Put(ctx, "ns", "taken", "text", queen.Forever))
	for name, stage := range map[string]func(*queen.Tx){
		"once":   func(tx *queen.Tx) { tx.Once("ns", "taken", time.Hour) },
		"put":    func(tx *queen.Tx) { tx.Put("ns", "taken", 1, time.Hour, queen.IfVersion(0)) },
		"delete": func(tx *queen.Tx) { tx.Delete("ns", "taken", queen.IfVersion(1<<40)) },
		"check":  func(tx *queen.Tx) { tx.Check("ns", "taken", 0) },
		"bound":  func(tx *queen.Tx) { tx.Incr("ns", "n", 1, time.Hour, queen.AtMost(0)) },
		"type":   func(tx *queen.Tx) { tx.Incr("ns", "taken", 1, time.Hour) },
	} {
		tx := b.Client.NewTx(ctx)
		output.Stage(tx, name)
		tx.Once("ns", "new", time.Hour)
		stage(tx)
		err := tx.Commit(ctx)
		is(t, err, queen.ErrConflict)
		equal(t, errors.Is(err, queen.ErrAlreadyMarked), name == "once")
	}
	equal(t, queentest.Payloads(b, output), nil)
}

func TestACancelledPopReturnsItsMessageOrLeavesNoLease(t *testing.T) {
	b, options := start(t), queen.PopOptions{Group: "g", Wait: time.Minute}
	for i := range 100 {
		pushJSON(b, "input", "1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*20*time.Microsecond)
		messages, err := input.Pop(ctx, b.Client, options)
		if cancel(); err != nil {
			is(t, err, context.DeadlineExceeded)
			eventually(t, func() bool {
				messages = must(input.Pop(t.Context(), b.Client, queen.PopOptions{Group: "g"}))
				return len(messages) > 0
			})
		}
		is(t, b.Client.Ack(t.Context(), messages[0].Delivery, nil), nil)
	}
}

func TestALockRenewsItselfAndItsLossEndsItsTask(t *testing.T) {
	t.Parallel()
	b, ctx := start(t), t.Context()
	must(b.Client.TryLock(ctx, "lock", time.Hour, queen.Permits(2)))
	lock := must(b.Client.TryLock(ctx, "lock", 9*time.Second, queen.Permits(2)))
	is(t, errorOf(b.Client.TryLock(ctx, "lock", time.Hour, queen.Permits(2))), queen.ErrLocked)
	token := lock.Token()
	eventually(t, func() bool { return lock.Token() > token })
	is(t, lock.Run(ctx, func(ctx context.Context) error {
		b.Advance(time.Minute)
		<-ctx.Done()
		return context.Cause(ctx)
	}), queen.ErrLockNotHeld)
}
