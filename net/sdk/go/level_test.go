package queen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// SkipLevelCheck is for the tests whose servers have no health route.
func SkipLevelCheck(client *Client) *Client {
	client.level.passed.Store(true)
	return client
}

func newUncheckedScript(t *testing.T, responses ...string) *script {
	s := newScript(t, responses...)
	s.client.level.passed.Store(false)
	return s
}

func healthAt(status, level int) string {
	return fmt.Sprintf(`%d {"raft":{"clusterVersion":%d}}`, status, level)
}

func TestAWriteIsSentOnlyAfterANodeHasShownTheLevel(t *testing.T) {
	const starting = `503 {"reason":"starting","raft":{"clusterVersion":10}}`
	for _, c := range []struct {
		health []string
		want   string
	}{
		{[]string{healthAt(200, 11)}, "<nil>"},
		{[]string{healthAt(200, 12)}, "<nil>"},
		{[]string{healthAt(503, 11)}, "<nil>"},
		{[]string{"504 proxy", `{"status":"ok"}`, healthAt(200, 11)}, "<nil>"},
		{[]string{refusal(404, "not_found"), starting, healthAt(200, 11)}, "<nil>"},
		{[]string{starting, starting, starting}, `queen: unexpected response (HTTP 503): "starting"`},
		{[]string{refusal(403, "forbidden")}, "queen: forbidden (HTTP 403): "},
		{[]string{healthAt(200, 10)}, "queen: cluster_version (HTTP 409): the cluster is at format level 10, but this SDK " +
			"needs level 11: upgrade every node to 0.12.0, then run `queenctl cluster format 11`"},
	} {
		s := newUncheckedScript(t, append(c.health, "{}")...)
		prints(t, s.client.Do(t.Context(), "POST", "/x", nil, nil), c.want)
		requests := strings.Repeat("GET /health ", len(c.health))
		if c.want == "<nil>" {
			requests += "POST /x "
		}
		prints(t, strings.Join(s.sent(), ""), requests)
	}
}

func TestOnlyASufficientLevelIsRemembered(t *testing.T) {
	s := newUncheckedScript(t, healthAt(200, 10), healthAt(200, 10), healthAt(200, 11), "{}", "{}")
	var refused []bool
	for _, path := range []string{"/health", "/a", "/b", "/c"} {
		refused = append(refused, isLevelTooLow(s.client.Do(t.Context(), "GET", path, nil, nil)))
	}
	prints(t, refused, "[false true false false]")
	prints(t, strings.Join(s.sent(), ""), "GET /health GET /health GET /health GET /b GET /c ")
}

func TestTheLevelCheckRefreshesARefusedToken(t *testing.T) {
	s, refreshed := newUncheckedScript(t, refusal(401, "invalid_token"), healthAt(200, 11), "{}"), false
	s.client.config.token = func(_ context.Context, refresh bool) (string, error) {
		refreshed = refreshed || refresh
		return "token", nil
	}
	prints(t, s.client.Do(t.Context(), "GET", "/x", nil, nil), "<nil>")
	prints(t, refreshed, "true")
}

func TestConcurrentCallsShareACheckAndSurviveTheCancellationOfItsSender(t *testing.T) {
	const callers = 8
	var checks atomic.Int32
	arrived := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		prints(t, r.Header.Get("Queen-Level"), "11")
		if r.URL.Path == healthPath && checks.Add(1) == 1 {
			close(arrived)
			<-r.Context().Done()
			return
		}
		io.WriteString(w, `{"raft":{"clusterVersion":11}}`)
	}))
	defer server.Close()
	client, err := NewClient([]string{server.URL}, RequestAttempts(1))
	prints(t, err, "<nil>")
	defer client.Close()
	start := func(ctx context.Context, results chan error) {
		go func() { results <- client.Do(ctx, "POST", "/x", nil, nil) }()
	}
	senderContext, cancelSender := context.WithCancel(t.Context())
	waiterContext, cancelWaiter := context.WithCancel(t.Context())
	cancelled, others := make(chan error), make(chan error)
	start(senderContext, cancelled)
	<-arrived
	start(waiterContext, cancelled)
	for range callers {
		start(t.Context(), others)
	}
	for _, cancel := range []func(){cancelWaiter, cancelSender} {
		cancel()
		prints(t, <-cancelled, "context canceled")
	}
	for range callers {
		prints(t, <-others, "<nil>")
	}
	prints(t, checks.Load(), "2")
}

func TestAWorkersRequestWaitsForTheLevelAndLogsOnce(t *testing.T) {
	s := newUncheckedScript(t, healthAt(200, 10), healthAt(200, 11), refusal(409, "cluster_version"), "{}", refusal(409, "cluster_version"))
	e, r := s.engine(t), &request{method: "POST", path: route("steps"), hasSteps: true, result: new(any)}
	prints(t, e.session.send(t.Context(), r), "<nil>")
	prints(t, []any{len(s.sent()), r.attempts.inDoubt(), e.session.connected()}, "[4 false true]")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	err := e.session.send(ctx, &request{method: "GET", path: "/x", result: new(any), onRetry: func(error) { stop() }})
	prints(t, []any{errors.Is(err, context.Canceled), e.session.connected()}, "[true false]")
	prints(t, strings.Count(s.logged.String(), "cluster_version"), "1")
}
