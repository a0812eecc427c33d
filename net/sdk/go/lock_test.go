package queen_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"queen"
	"queen/queentest"
)

func TestACancelledAcquisitionOrReleaseLeavesTheLockFree(t *testing.T) {
	b, keys := start(t), make(chan string, 100)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(b.URL)))
	client := scripted(t, func(w http.ResponseWriter, r *http.Request) {
		if keys <- r.Header.Get("Idempotency-Key"); ctx.Err() != nil {
			proxy.ServeHTTP(w, r)
			return
		}
		proxy.ServeHTTP(httptest.NewRecorder(), r)
		cancel()
	})
	is(t, errorOf(client.Lock(ctx, "lock", time.Hour)), queen.ErrOutcomeUnknown, context.Canceled)
	equal(t, <-keys, <-keys)
	is(t, must(b.Client.Lock(t.Context(), "lock", time.Hour)).Release(ctx), nil)
	equal(t, errorOf(client.TryLock(ctx, "lock", time.Hour)), context.Canceled)
	must(b.Client.TryLock(t.Context(), "lock", time.Hour))
}

func TestCloseKeepsALockUntilItsTaskReturns(t *testing.T) {
	b, closed := start(t), make(chan error)
	client := b.NewClient()
	lock := must(client.Lock(t.Context(), "lock", time.Hour))
	is(t, lock.Run(t.Context(), func(ctx context.Context) error {
		go func() { closed <- client.Close() }()
		<-ctx.Done()
		is(t, lock.Renew(t.Context()), nil)
		return context.Cause(ctx)
	}), queen.ErrClosed)
	<-closed
	must(b.Client.TryLock(t.Context(), "lock", time.Hour))
}

func TestAHandlerReleasesTheLockOfItsGuardAfterTheCommit(t *testing.T) {
	b := start(t)
	pushJSON(b, "input", "1", "2", "3")
	b.Run(queen.NewWorker(b.Client, input, "g", func(ctx context.Context, m queen.Message[int], step *queen.Step) error {
		lock := must(b.Client.TryLock(queen.Outside(ctx), "lock", time.Hour))
		defer lock.Release(ctx)
		if step.Guard(lock); m.Data == 2 {
			panic("declined")
		}
		return lock.Run(ctx, func(context.Context) error { return step.Incr("ns", "sum", int64(m.Data), queen.Forever) })
	}))
	b.Advance(time.Minute)
	equal(t, queentest.Value[int](b, "ns", "sum"), 4)
	equal(t, queentest.DeadLetters(b, input)[0].Error, "panic: declined")
	must(b.Client.TryLock(t.Context(), "lock", time.Hour))
}

func TestAGuardHoldsAfterARenewalWhoseResponseWasLost(t *testing.T) {
	b, ctx := start(t), t.Context()
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(b.URL)))
	var losesResponses atomic.Bool
	client := scripted(t, func(w http.ResponseWriter, r *http.Request) {
		if losesResponses.Load() {
			w = httptest.NewRecorder()
		}
		proxy.ServeHTTP(w, r)
	})
	lock := must(client.Lock(ctx, "lock", time.Hour))
	losesResponses.Store(true)
	is(t, lock.Renew(ctx), queen.ErrOutcomeUnknown)
	losesResponses.Store(false)
	tx := client.NewTx(ctx)
	tx.Guard(lock)
	tx.Once("ns", "key", time.Hour)
	is(t, tx.Commit(ctx), nil)
}

func TestASemaphoreHasSlotsAndAWaiterGetsAReleasedOne(t *testing.T) {
	ctx := t.Context()
	first := must(client.Lock(ctx, "slots", time.Hour, queen.Permits(2)))
	second := must(client.Lock(ctx, "slots", time.Hour, queen.Permits(2)))
	equal(t, first.Slot()+second.Slot(), 1)
	token := second.Token()
	is(t, second.Renew(ctx), nil)
	equal(t, second.Token() > token, true)
	released := make(chan error, 1)
	go func() { released <- second.Release(ctx) }()
	third := must(client.Lock(ctx, "slots", time.Hour, queen.Permits(2)))
	is(t, <-released, nil)
	<-second.Done()
	equal(t, []any{third.Slot(), first.Held(), second.Held()}, []any{second.Slot(), true, false})
	for _, err := range []error{second.Renew(ctx), second.Release(ctx), second.Run(ctx, func(context.Context) error { return nil })} {
		is(t, err, queen.ErrLockNotHeld)
	}
	is(t, first.Release(ctx), nil)
	is(t, third.Release(ctx), nil)
}
