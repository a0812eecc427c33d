package queen_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"queen"
)

func clientOf(t *testing.T, handler http.HandlerFunc, options ...queen.ClientOption) *queen.Client {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	client := must(queen.NewClient([]string{server.URL}, append([]queen.ClientOption{quiet, queen.RequestBackoff(0)}, options...)...))
	t.Cleanup(func() { client.Close() })
	return queen.SkipLevelCheck(client)
}

func TestTLSHeadersAndTheTokenReachTheServer(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `"%s|%s|%s|%s|%s"`, r.Host, r.URL.Path, r.Header.Get("Tenant"), r.Header.Get("Authorization"), r.Header.Get("Content-Type"))
	}))
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	c := must(queen.NewClient([]string{server.URL + "/base/"}, queen.TLS(&tls.Config{RootCAs: roots}),
		queen.Token("t"), queen.HTTPHeader("Tenant", "a"), queen.HTTPHeader("Host", "h")))
	queen.SkipLevelCheck(c)
	var echo string
	is(t, c.Do(t.Context(), "POST", "/x", 1, &echo), nil)
	equal(t, echo, "h|/base/x|a|Bearer t|application/json")
	c.Close()
	is(t, c.Do(t.Context(), "GET", "/x", nil, nil), queen.ErrClosed)
}

func TestATokenFileIsReadAgainOnlyAfterA401(t *testing.T) {
	path, tokens := filepath.Join(t.TempDir(), "token"), make(chan string, 10)
	is(t, os.WriteFile(path, []byte(" \n"), 0o600), nil)
	contains(t, errorOf(queen.NewClient([]string{"http://127.0.0.1"}, queen.TokenFile(path))), "is empty")
	is(t, os.WriteFile(path, []byte("old\n"), 0o600), nil)
	c := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		tokens <- r.Header.Get("Authorization")
		http.Error(w, `{"code":"unauthorized"}`, http.StatusUnauthorized)
	}, queen.TokenFile(path))
	is(t, os.WriteFile(path, []byte("new\n"), 0o600), nil)
	contains(t, c.Do(t.Context(), "GET", "/x", nil, nil), "unauthorized")
	equal(t, len(tokens), 2)
	equal(t, []string{<-tokens, <-tokens}, []string{"Bearer old", "Bearer new"})
}

func TestAnErrorResponseIsDecodedAndRetriedWithinItsBudget(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{500, `{"code":"internal","error":"e"}`, "4|internal||queen: internal (HTTP 500): e"},
		{429, `{"code":"queue_full","error":"e"}`, "1|queue_full||queen: queue_full (HTTP 429): e"},
		{400, `{"error":"bad_key","code":"bad_key","reason":"too_long","detail":"d"}`, "1|bad_key|too_long|queen: bad_key (HTTP 400): d"},
		{409, `{"error":"denied","reason":"busy"}`, `4|||queen: unexpected response (HTTP 409): "{\"error\":\"denied\",\"reason\":\"busy\"}"`},
		{404, `proxy`, `4|||queen: unexpected response (HTTP 404): "proxy"`},
	} {
		var requests atomic.Int32
		err := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		}, queen.RequestAttempts(4), queen.ThrottledAttempts(1)).Do(t.Context(), "GET", "/x", nil, nil)
		var response *queen.Error
		equal(t, errors.As(err, &response), true)
		equal(t, fmt.Sprintf("%d|%s|%s|%v", requests.Load(), response.Code, response.Reason, err), c.want)
	}
}

func TestRequestTimeoutEndsAnAttempt(t *testing.T) {
	c := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-time.After(25 * time.Second):
			io.WriteString(w, "1")
		}
	}, queen.RequestTimeout(time.Millisecond), queen.RequestAttempts(1))
	contains(t, c.Do(t.Context(), "GET", "/x", nil, nil), "timeout")
}

func TestTheBrokersWarningsAreLoggedOnce(t *testing.T) {
	var logged strings.Builder
	c := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"success":true,"warnings":["too strict"]}`)
	}, queen.Logger(slog.New(slog.NewTextHandler(&logged, nil))))
	for range 2 {
		must(input.Flow(t.Context(), c, "g"))
	}
	equal(t, strings.Count(logged.String(), "too strict"), 1)
}

func TestInvalidOptionsAndCallsAreNamed(t *testing.T) {
	ctx, c := t.Context(), scripted(t, func(w http.ResponseWriter, r *http.Request) {
		t.Error("sent", r.URL)
		http.Error(w, `{"code":"bad_request"}`, http.StatusBadRequest)
	})
	newClient := func(option queen.ClientOption) error {
		return errorOf(queen.NewClient([]string{"http://127.0.0.1"}, option))
	}
	run := func(option queen.WorkerOption) error { return newWorker(c, succeed, option).Run(ctx) }
	guarded := c.NewTx(ctx)
	guarded.Guard(nil)
	for text, err := range map[string]error{
		"needs the URL":        errorOf(queen.NewClient(nil)),
		"option is nil":        newClient(nil),
		`HTTPHeader "a b"`:     newClient(queen.HTTPHeader("a b", "")),
		`HTTPHeader "a"`:       newClient(queen.HTTPHeader("a", "\n")),
		"RequestTimeout is":    newClient(queen.RequestTimeout(30)),
		"RequestBackoff is":    newClient(queen.RequestBackoff(30)),
		"RequestAttempts is":   newClient(queen.RequestAttempts(0)),
		"ThrottledAttempts is": newClient(queen.ThrottledAttempts(0)),
		"Batch is":             run(queen.Batch(0)),
		" Timeout is":          run(queen.Timeout(30)),
		"Grace is":             run(queen.Grace(30)),
		"Backoff is 30ns":      run(queen.Backoff(30, time.Second)),
		"Backoff is 1s":        run(queen.Backoff(time.Minute, time.Second)),
		"Backoff is 169h":      run(queen.Backoff(time.Minute, 169*time.Hour)),
		"OnDeadLetter is nil":  run(queen.OnDeadLetter(nil)),
		"whose state is":       run(queen.OnDeadLetterWithState(func(context.Context, queen.Message[raw], error, *queen.Step, *int) error { return nil })),
		"handler is nil":       queen.NewWorker(c, input, "g", nil).Run(ctx),
		"client is nil":        newWorker(nil, succeed).Run(ctx),
		"Permits is":           errorOf(c.TryLock(ctx, "l", time.Hour, queen.Permits(0))),
		"PopOptions.Lease":     errorOf(output.Pop(ctx, c, queen.PopOptions{Lease: 30})),
		"PopOptions.Wait":      errorOf(output.Pop(ctx, c, queen.PopOptions{Wait: 30})),
		"the lease is":         c.Renew(ctx, queen.Delivery{LeaseID: "l"}, 30),
		"Rate.Per":             output.SetFlow(ctx, c, "g", queen.FlowPolicy{Rate: queen.Rate{Per: 30}}),
		"Timing.Every":         output.Schedule(ctx, c, "k", 1, queen.Timing{Every: 30}),
		"not be negative":      output.Schedule(ctx, c, "k", 1, queen.Timing{Delay: -time.Second}),
		"delay from Timing":    output.Schedule(ctx, c, "k", 1, queen.Timing{}, queen.Delay(0)),
		"takes no TraceID":     output.Schedule(ctx, c, "k", 1, queen.Timing{}, queen.TraceID("t")),
		`not contain "/"`:      errorOf(output.Push(ctx, c, 1, queen.Delay(0), queen.TransactionID("a/b"))),
		"TransactionID is":     errorOf(output.Push(ctx, c, 1, queen.TransactionID(""))),
		"not valid UTF-8":      errorOf(output.Push(ctx, c, 1, queen.Headers(map[string]string{"a": "\xff"}))),
		"start with a slash":   c.Do(ctx, "GET", "/a b", nil, nil),
		"a name in":            errorOf(output.Job(ctx, c, "")),
		"transaction is empty": c.NewTx(ctx).Commit(ctx),
		"no longer held":       guarded.Commit(ctx),
		"RetryAfter is 30ns":   queen.RetryAfter(30, "busy"),
	} {
		contains(t, err, text)
	}
	is(t, queen.NonRetryable(nil), nil)
	equal(t, fmt.Sprint(queen.AsRetryAfter(queen.RetryAfter(queen.Forever, ""))), "168h0m0s true")
	equal(t, fmt.Sprint(queen.AsRetryAfter(queen.RetryAfter(-time.Hour, ""))), "0s true")
}

// A fixedTracer injects its headers, and sends the outcome of each step to a channel.
type fixedTracer struct {
	headers  map[string]string
	outcomes chan string
}

type spanKey struct{}

func (f fixedTracer) Inject(_ context.Context, headers map[string]string) {
	maps.Copy(headers, f.headers)
}

func (f fixedTracer) StartStep(ctx context.Context, m queen.Delivery) (context.Context, func(string, error)) {
	return context.WithValue(ctx, spanKey{}, m.ID), func(outcome string, err error) { f.outcomes <- fmt.Sprint(outcome, " ", err) }
}

func TestATraceYieldsToExplicitHeadersAndToTheSizeLimit(t *testing.T) {
	bodies := make(chan string, 1)
	c := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		bodies <- string(must(io.ReadAll(r.Body)))
		io.WriteString(w, `[{"status":"queued"}]`)
	}, queen.Tracing(fixedTracer{headers: map[string]string{"traceparent": "p", "tracestate": "s", "baggage": strings.Repeat("b", 8160)}}))
	must(output.Push(t.Context(), c, 1, queen.Headers(map[string]string{"traceparent": "mine"})))
	contains(t, <-bodies, `"headers":{"traceparent":"mine","tracestate":"s"}`)
}
