package queen_test

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"queen"
	"queen/queentest"
)

func TestAFailedHandlerCommitsNothingAndItsWorkerContinues(t *testing.T) {
	b := start(t)
	type step = *queen.Step
	cases := []struct {
		text    string
		calls   int32
		handler func(context.Context, step) error
	}{
		{"declined", 2, func(context.Context, step) error { return errors.New("declined\xff\x00") }},
		{"panic: broken", 2, func(context.Context, step) error { panic("broken") }},
		{"Goexit", 2, func(context.Context, step) error { runtime.Goexit(); return nil }},
		{"nil pointer", 2, func(context.Context, step) error { return (*fs.PathError)(nil) }},
		{"context canceled", 2, func(context.Context, step) error { return context.Canceled }},
		{"card: stolen", 1, func(context.Context, step) error {
			return fmt.Errorf("card: %w", queen.NonRetryable(errors.New("stolen")))
		}},
		{"NaN", 1, func(_ context.Context, s step) error { output.Stage(s, math.NaN()); return nil }},
		{"30*time.Second", 2, func(_ context.Context, s step) error { s.Put("ns", "key", 1, 30); return nil }},
		{"UTF-8", 2, func(_ context.Context, s step) error { s.Delete("ns", "\xff"); return nil }},
		{"key of Once is empty", 2, func(ctx context.Context, s step) error { s.Once(ctx, "", time.Hour); return nil }},
		{"ns must", 1, func(ctx context.Context, s step) error { return s.Put("No Namespace", "key", 1, time.Hour) }},
		{"ns must", 2, func(ctx context.Context, s step) error { s.Get(ctx, "No Namespace", "key", new(int)); return nil }},
		{"RetryAfter is 30ns", 2, func(context.Context, step) error { return queen.RetryAfter(30, "429") }},
		{"already called Once", 2, func(ctx context.Context, s step) error {
			s.Once(ctx, "a", time.Hour)
			return errorOf(s.Once(ctx, "a", time.Hour))
		}},
		{"acquire it with", 2, func(ctx context.Context, _ step) error { return errorOf(b.Client.Lock(ctx, "lock", time.Hour)) }},
		{"no longer held", 2, func(_ context.Context, s step) error { s.Guard(nil); return nil }},
		{"NewStatefulWorker", 2, func(_ context.Context, s step) error { return s.DeleteState() }},
		{"queen.Outside", 2, func(ctx context.Context, _ step) error { return b.Client.Delete(ctx, "ns", "key") }},
	}
	calls := make([]atomic.Int32, len(cases))
	var log bytes.Buffer
	stop := b.Run(queen.NewWorker(b.NewClient(queen.Logger(slog.New(slog.NewTextHandler(&log, nil)))), input, "g",
		func(ctx context.Context, m queen.Message[int], s step) error {
			calls[m.Data].Add(1)
			output.Stage(s, m.Data)
			return cases[m.Data].handler(ctx, s)
		}, queen.Batch(1), queen.OnEvent(func(queen.Event) { panic("in the callback") })))
	for i := range cases {
		must(input.Push(t.Context(), b.Client, i))
	}
	b.Advance(time.Minute)
	stop()
	letters := queentest.DeadLetters(b, input)
	equal(t, len(letters), len(cases))
	for _, letter := range letters {
		contains(t, letter.Error, cases[letter.Offset].text)
		equal(t, calls[letter.Offset].Load(), cases[letter.Offset].calls)
		if letter.Error == "panic: broken" {
			var traces any
			is(t, b.Client.Do(t.Context(), "GET", "/api/v1/traces/"+letter.PartitionID+"/"+letter.TransactionID, nil, &traces), nil)
			contains(t, traces, "worker_test.go")
		}
	}
	equal(t, queentest.Payloads(b, output), nil)
	contains(t, &log, `panic=broken stack="goroutine`)
}

func TestAWrappedRetryAfterAndInjectedFaultsSpendNoRetry(t *testing.T) {
	b := start(t)
	var calls atomic.Int32
	worker := newWorker(b.Client, func(_ context.Context, step *queen.Step) error {
		switch calls.Add(1) {
		case 4:
			b.LoseNextLease()
		case 5:
			b.LoseNextAnswer()
		default:
			return fmt.Errorf("bank: %w", queen.RetryAfter(time.Hour, "closed"))
		}
		return step.Incr("ns", "paid", 1, queen.Forever)
	})
	b.Run(worker)
	pushJSON(b, "input", "1")
	b.Advance(4 * time.Hour)
	health := worker.Health()
	equal(t, []int64{health.Retried, health.LeasesLost, health.Committed, queentest.Value[int64](b, "ns", "paid")}, []int64{3, 1, 1, 1})
}

type payment struct {
	Cents int16   `json:"cents"`
	Rate  float64 `json:"rate"`
	Extra any     `json:"extra"`
}

func (p *payment) Validate() error {
	if p.Cents < 0 {
		return errors.New("cents is negative")
	}
	return nil
}

func TestABadPayloadIsADeadLetterThatNamesTheField(t *testing.T) {
	b, payments := start(t), queen.DefineQueue[payment]("payments")
	pushJSON(b, "payments", `{"cents":"1"}`, `{"cents":40000}`, `{"cents":-1}`, `{"rate":9007199254740993}`, `null`, `{"extra":9007199254740993}`)
	b.Run(queen.NewWorker(b.Client, payments, "g", func(_ context.Context, m queen.Message[payment], step *queen.Step) error {
		return output.Stage(step, m.Data.Extra)
	}))
	b.Settle()
	letters, fields := queentest.DeadLetters(b, payments), []string{"cents", "cents", "cents", "rate", "null"}
	equal(t, len(letters), len(fields))
	for _, letter := range letters {
		contains(t, letter.Error, fields[letter.Offset])
	}
	equal(t, queentest.Payloads(b, output), []any{json.Number("9007199254740993")})
}

type account struct {
	Cents int            `json:"cents"`
	Seen  map[string]int `json:"seen,omitempty"`
}

func TestStateIsWrittenOnlyWhereItChanged(t *testing.T) {
	b := start(t)
	migrate := func(stored raw) (raw, error) { return bytes.ReplaceAll(stored, []byte("old"), []byte("cents")), nil }
	for i, c := range []struct {
		stored, payload, want, failure string
		migrate                        func(raw) (raw, error)
	}{
		{stored: `{"other":1,"cents":1}`, payload: "0"},
		{stored: `{"cents":1,"other":9007199254740993}`, payload: "2", want: `{"cents":3,"other":9007199254740993}`},
		{stored: `{"old":1}`, payload: "2", want: `{"cents":3}`, migrate: migrate},
		{stored: `{"cents":"1"}`, payload: "2", failure: "account.cents"},
		{stored: `{"cents":1}`, payload: "-1", failure: `lacks ["seen"]`},
	} {
		name := fmt.Sprint("case", i)
		queue := queen.DefineQueue[int](name, queen.RetryLimit(0))
		state := queen.State[account]{Namespace: name, Initial: account{Seen: map[string]int{"a": 1}}, TTL: time.Hour, Migrate: c.migrate}
		version := must(b.Client.Put(t.Context(), name, "Default", raw(c.stored), queen.Forever))
		b.Run(queen.NewStatefulWorker(b.Client, queue, "g", state, func(_ context.Context, m queen.Message[int], _ *queen.Step, a *account) error {
			if a.Cents += m.Data; m.Data < 0 {
				a.Seen["refund"]++
			}
			return nil
		}))
		pushJSON(b, name, c.payload)
		b.Settle()
		if row := must(b.Client.GetMany(t.Context(), name, "Default"))[0]; c.want == "" {
			equal(t, row.Version, version)
		} else {
			equal(t, string(row.Value), c.want)
		}
		letters := queentest.DeadLetters(b, queue)
		equal(t, len(letters) > 0, c.failure != "")
		contains(t, letters, c.failure)
	}
}

func TestANewStateFieldGetsItsInitialValueAndAnOmittedZeroStaysZero(t *testing.T) {
	type terms struct {
		Fee, Limit int
		Credit     int `json:",omitempty"`
	}
	b, state := start(t), queen.State[terms]{Namespace: "ns", Initial: terms{1, 2, 3}, Forever: true}
	must(b.Client.Put(t.Context(), "ns", "old", raw(`{"fee":0}`), queen.Forever))
	for _, partition := range []string{"old", strings.Repeat("x", 600)} {
		must(input.Push(t.Context(), b.Client, 1, queen.Partition(partition)))
	}
	b.Run(queen.NewStatefulWorker(b.Client, input, "g", state, func(_ context.Context, _ queen.Message[int], step *queen.Step, seen *terms) error {
		return output.Stage(step, fmt.Sprint(*seen))
	}))
	b.Settle()
	equal(t, queentest.Payloads(b, output), []any{"{0 2 0}"})
	contains(t, queentest.DeadLetters(b, input), "the partition's name")
}

func TestAnIdleWorkerRecreatesItsDeletedQueueAsDefined(t *testing.T) {
	b := start(t)
	b.Run(newWorker(b.NewClient(), succeed))
	is(t, input.Delete(t.Context(), b.Client), nil)
	eventually(t, func() bool { return b.Client.Do(t.Context(), "GET", "/api/v1/resources/queues/input", nil, nil) == nil })
	var queue any
	is(t, b.Client.Do(t.Context(), "POST", "/api/v1/configure", raw(`{"queue":"input","mode":"merge","options":{}}`), &queue), nil)
	contains(t, queue, "retryLimit:1 ")
}

func TestAStepIsSafeForConcurrentUseUntilItsHandlerReturns(t *testing.T) {
	b := start(t)
	var last atomic.Pointer[queen.Step]
	pushJSON(b, "input", "1", "2", "3")
	b.Run(newWorker(b.Client, func(ctx context.Context, step *queen.Step) error {
		last.Store(step)
		var group sync.WaitGroup
		for i := range 10 {
			group.Add(1)
			go func() {
				defer group.Done()
				step.Once(ctx, fmt.Sprint(step.Key(), i), time.Hour)
				step.Incr("ns", "n", 1, queen.Forever)
				step.Get(ctx, "ns", "n", new(int))
				output.Stage(step, i)
			}()
		}
		group.Wait()
		return nil
	}))
	b.Settle()
	is(t, output.Stage(last.Load(), 1), queen.ErrStepEnded)
	is(t, errorOf(last.Load().Get(t.Context(), "ns", "n", new(int))), queen.ErrStepEnded)
	equal(t, []int{len(queentest.Payloads(b, output)), queentest.Value[int](b, "ns", "n")}, []int{30, 30})
}

func TestAHandlerThatReturnsNilAfterItsContextEndedCommitsNothing(t *testing.T) {
	for cause, option := range map[error]queen.WorkerOption{queen.ErrTimeout: queen.Timeout(50 * time.Millisecond), queen.ErrShutdown: queen.Grace(0)} {
		b, causes := start(t), make(chan error, 1)
		worker := newWorker(b.Client, func(ctx context.Context, step *queen.Step) error {
			output.Stage(step, 1)
			<-ctx.Done()
			causes <- context.Cause(ctx)
			return nil
		}, option, queen.Concurrency(1))
		stop := b.Run(worker)
		pushJSON(b, "input", "1")
		eventually(t, func() bool { return worker.Health().Running+len(causes) > 0 })
		stop()
		is(t, <-causes, cause)
		equal(t, queentest.Payloads(b, output), nil)
	}
}

func TestAPartitionWaitsForItsHandlerThatTimedOut(t *testing.T) {
	b, release, applied := start(t), make(chan struct{}), make(chan int, 3)
	queue := queen.DefineQueue[int]("input", queen.RetryLimit(0), queen.QueueSetting("retryDelay", 0))
	handler := func(_ context.Context, m queen.Message[int], _ *queen.Step) error {
		if m.Data == 1 {
			<-release
		}
		applied <- m.Data
		return nil
	}
	pushJSON(b, "input", "1", "2")
	stuck := queen.NewWorker(b.Client, queue, "g", handler, queen.Timeout(time.Second), queen.Concurrency(1))
	b.Run(stuck)
	eventually(t, func() bool { return stuck.Health().DeadLettered == 1 })
	b.Run(queen.NewWorker(b.NewClient(), queue, "g", handler))
	eventually(t, func() bool {
		var waiting any
		is(t, b.Client.Do(t.Context(), "GET", "/api/v1/pop/queue/input?consumerGroup=g&explain=true", nil, &waiting), nil)
		return len(applied) > 0 || strings.Contains(fmt.Sprint(waiting), "retry delay")
	})
	must(queue.Push(t.Context(), b.Client, 3, queen.Partition("other")))
	first := <-applied
	close(release)
	b.Advance(time.Second)
	equal(t, []int{first, <-applied, <-applied}, []int{3, 1, 2})
}

func TestStateOnAJobQueueIsRefused(t *testing.T) {
	b, state := start(t), queen.State[int]{Namespace: "ns", Forever: true}
	for _, isUnorderedAtStart := range []bool{true, false} {
		name := fmt.Sprint("jobs-", isUnorderedAtStart)
		jobs, ended := queen.DefineQueue[int](name, queen.Unordered()), make(chan error, 1)
		worker := queen.NewStatefulWorker(b.Client, queen.DefineQueue[int](name), "g", state, func(context.Context, queen.Message[int], *queen.Step, *int) error {
			t.Error("the handler ran")
			return nil
		})
		if isUnorderedAtStart {
			is(t, jobs.Configure(t.Context(), b.Client), nil)
		}
		go func() { ended <- worker.Run(t.Context()) }()
		eventually(t, func() bool { return len(ended) > 0 || worker.Health().Healthy })
		is(t, jobs.Configure(t.Context(), b.Client), nil)
		must(jobs.Push(t.Context(), b.Client, 1))
		contains(t, <-ended, "is a job queue")
		equal(t, must(jobs.Pop(t.Context(), b.Client, queen.PopOptions{Group: "g"}))[0].RetryCount, 0)
	}
}

func TestAWorkerRunsOnceAtATime(t *testing.T) {
	b := start(t)
	worker := newWorker(b.Client, succeed)
	stop := b.Run(worker)
	contains(t, worker.Run(t.Context()), "already running")
	stop()
	pushJSON(b, "input", "1")
	b.Run(worker)
	b.Settle()
	equal(t, worker.Health().Committed, 1)
}

func TestCyclesOfRunAndCloseLeaveNoGoroutineConnectionOrLease(t *testing.T) {
	b := start(t)
	pushJSON(b, "input", "0")
	files := func() int { return len(must(os.ReadDir("/proc/self/fd"))) }
	goroutines, descriptors := runtime.NumGoroutine(), files()
	count := func(_ context.Context, step *queen.Step) error { return step.Incr("ns", "n", 1, queen.Forever) }
	for i := range 100 {
		client, ended := b.NewClient(), make(chan error)
		worker := newWorker(client, count)
		go func() { ended <- worker.Run(t.Context()) }()
		must(client.TryLock(t.Context(), "lock", time.Hour))
		eventually(t, func() bool { return worker.Health().Healthy })
		must(input.Push(t.Context(), client, i, queen.Partition(fmt.Sprint(i%3))))
		client.Close()
		is(t, <-ended, nil)
		is(t, errorOf(input.Push(t.Context(), client, i)), queen.ErrClosed)
	}
	eventually(t, func() bool { return runtime.NumGoroutine() <= goroutines && files() <= descriptors })
	// The clock has not moved, so a remaining lease would keep the workers from settling.
	b.Run(newWorker(b.Client, count))
	b.Settle()
	equal(t, queentest.Value[int](b, "ns", "n"), 101)
}

func TestAFlowPolicyPacesAWorker(t *testing.T) {
	b, policy := start(t), queen.FlowPolicy{Rate: queen.Rate{Messages: 1, Per: time.Minute, Burst: 1}}
	is(t, input.SetFlow(t.Context(), b.Client, "g", policy), nil)
	equal(t, must(input.Flow(t.Context(), b.Client, "g")).Rate, policy.Rate)
	pushJSON(b, "input", "1", "2", "3", "4", "5")
	worker := newWorker(b.Client, succeed)
	b.Run(worker)
	b.Advance(time.Second)
	first := worker.Health().Committed
	b.Advance(2 * time.Minute)
	equal(t, worker.Health().Committed, first+2)
	is(t, input.ClearFlow(t.Context(), b.Client, "g"), nil)
	b.Settle()
	equal(t, worker.Health().Committed, 5)
}

func TestAScopedTokenNeedsNoAccessToClaimsAndADeniedStepEndsRun(t *testing.T) {
	const secret = "0123456789abcdef0123456789abcdef"
	token := func(claims string) queen.ClientOption {
		encode, mac := base64.RawURLEncoding.EncodeToString, hmac.New(sha256.New, []byte(secret))
		text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode([]byte(`{"exp":9999999999,`+claims+`}`))
		mac.Write([]byte(text))
		return queen.Token(text + "." + encode(mac.Sum(nil)))
	}
	b := start(t, queentest.Setting("JWT_SECRET", secret), queentest.ClientOptions(token(`"role":"admin"`)))
	scoped := b.NewClient(token(`"role":"read-write","queen":{"queues":["input"],"groups":["g"],"kv":["own"]}`))
	pushJSON(b, "input", "0", "1")
	err := queen.NewWorker(scoped, input, "g", func(_ context.Context, m queen.Message[int], step *queen.Step) error {
		return step.Put([]string{"own", "foreign"}[m.Data], "key", true, queen.Forever)
	}, queen.Batch(1), queen.Concurrency(1)).Run(t.Context())
	contains(t, err, "scope_denied")
	equal(t, queentest.Value[bool](b, "own", "key"), true)
	left := must(input.Pop(t.Context(), b.Client, queen.PopOptions{Group: "g"}))
	equal(t, []any{string(left[0].Data), left[0].RetryCount}, []any{"1", 0})
}
