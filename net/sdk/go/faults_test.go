package queen_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"queen"
	"queen/postgres"
	"queen/queentest"
)

// withFaultyNode returns a client of two proxies. The one that it tries first offers each request
// to fault, which reports whether it has handled it.
func withFaultyNode(t *testing.T, b *queentest.Broker, fault func(http.ResponseWriter, *http.Request) bool) *queen.Client {
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(b.URL)))
	proxy.ModifyResponse = func(r *http.Response) error { r.Header.Del("Queen-Leader"); return nil }
	var faulty atomic.Value
	var urls []string
	for node := range 2 {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if faulty.CompareAndSwap(nil, node); faulty.Load() != node || !fault(w, r) {
				proxy.ServeHTTP(w, r)
			}
		}))
		t.Cleanup(server.Close)
		urls = append(urls, server.URL)
	}
	client := must(queen.NewClient(urls, quiet, queen.RequestTimeout(time.Hour)))
	t.Cleanup(func() { client.Close() })
	return client
}

func TestAPushAndAWaitingPopLeaveAFrozenNodeBeforeTheirTimeout(t *testing.T) {
	t.Parallel()
	b := start(t)
	var frozen atomic.Bool
	var polls atomic.Int32
	client := withFaultyNode(t, b, func(_ http.ResponseWriter, r *http.Request) bool {
		if !frozen.Load() && r.URL.Query().Get("wait") != "true" {
			return false
		}
		if frozen.Store(true); r.URL.Query().Has("wait") {
			polls.Add(1)
		}
		io.ReadAll(r.Body)
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	})
	worker := newWorker(client, succeed)
	b.Run(worker)
	eventually(t, frozen.Load)
	must(input.Push(t.Context(), client, 1))
	eventually(t, func() bool { return worker.Health().Committed == 1 })
	equal(t, polls.Load(), 1)
}

func TestAPopReturnsTheBatchThatCrossedItsCancellation(t *testing.T) {
	t.Parallel()
	b := start(t)
	pushJSON(b, "input", "1")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	client := withFaultyNode(t, b, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Get("wait") != "true" {
			return false
		}
		httputil.NewSingleHostReverseProxy(must(url.Parse(b.URL))).ServeHTTP(httptest.NewRecorder(), r)
		cancel()
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	})
	messages, err := input.Pop(ctx, client, queen.PopOptions{Wait: time.Minute})
	is(t, err, nil)
	is(t, client.Ack(t.Context(), messages[0].Delivery, nil), nil)
}

func TestAStepLeavesANodeWhoseDiskIsFull(t *testing.T) {
	t.Parallel()
	b := start(t)
	var calls, refusals atomic.Int32
	client := withFaultyNode(t, b, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/api/v1/steps" {
			return false
		}
		refusals.Add(1)
		io.WriteString(w, `{"results":[{"success":false,"reason":"storage_full"}]}`)
		return true
	})
	worker := newWorker(client, func(_ context.Context, step *queen.Step) error { return output.Stage(step, calls.Add(1)) })
	pushJSON(b, "input", "1")
	b.Run(worker)
	eventually(t, func() bool { return worker.Health().Committed == 1 })
	equal(t, []int32{calls.Load(), refusals.Load()}, []int32{1, 1})
}

func TestResultReadsALargeValueThroughAnOutage(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	client := scripted(t, func(w http.ResponseWriter, r *http.Request) {
		value := `{"status":"completed","stored":{"chunks":1}}`
		if strings.Contains(string(must(io.ReadAll(r.Body))), ".values") {
			if value = `"Nw=="`; attempts.Add(1) <= 3 {
				w.WriteHeader(http.StatusBadGateway)
			}
		}
		io.WriteString(w, `{"results":[{"op":"getMany","rows":[{"version":1,"value":`+value+`}]}]}`)
	})
	equal(t, must(queen.DefineWorkflow[int, int]("a").Result(t.Context(), client, "id")), 7)
}

type unreachableDatabase struct{ driver.Connector }

func (unreachableDatabase) Connect(ctx context.Context) (driver.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// nearDeadline reports a deadline that never arrives, so that no test races against it.
type nearDeadline struct{ context.Context }

func (nearDeadline) Deadline() (time.Time, bool) { return time.Now().Add(time.Millisecond), true }

func TestTheInboxReportsAnUnreachableDatabaseBeforeItsCallerTimesOut(t *testing.T) {
	db := sql.OpenDB(unreachableDatabase{})
	defer db.Close()
	inbox := must(postgres.NewInbox(db, postgres.InboxOptions{ConnectTimeout: time.Hour}))
	contains(t, inbox.Check(nearDeadline{t.Context()}), "PostgreSQL is unavailable")
}
