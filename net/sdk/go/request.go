package queen

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"queen/internal/strictjson"
	"queen/internal/transport"
)

// A request is one call of the HTTP API. All its attempts send the same body and key.
type request struct {
	method, path string
	query        parameters
	body         any
	key          string // Idempotency-Key
	popName      string // makes a repeat return the batch that an earlier attempt has leased

	result any // a pointer
	// complete checks the decoded result. A success that fails it did not come from the broker.
	complete   func() bool
	mayBeEmpty bool

	timeout, wait time.Duration
	writes        bool
	persistent    bool // retry until the context ends
	unrepeatable  bool
	pinned        bool // waits at a silent node, where it may still take effect
	loseResponse  bool // a fault that queentest injects
	onRetry       func(error)

	// uncertain is set once an attempt has ended with an unknown outcome.
	uncertain bool
	node      int // of the latest attempt
}

var outageBackoff = backoff{100 * time.Millisecond, 2 * time.Second, 2}

func (c *Client) send(ctx context.Context, r *request) error {
	if r.writes {
		if err := checkOutsideHandler(ctx); err != nil {
			return err
		}
	}
	if path, _, _ := strings.Cut(r.path, "?"); strings.Contains(path+"/", "//") {
		return fmt.Errorf("queen: a name in %s is empty", path)
	}
	ctx, end, err := c.requests.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	body, encoded := r.body.(json.RawMessage)
	if !encoded && r.body != nil {
		if body, err = strictjson.Marshal(r.body); err != nil {
			return fmt.Errorf("queen: %w", err)
		}
	}
	err = c.retry(ctx, r, body)
	if err != nil && r.uncertain && ctx.Err() != nil && c.recoverBatch(ctx, r) {
		return nil
	}
	if err != nil && r.writes && r.uncertain {
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	return err
}

func (c *Client) retry(ctx context.Context, r *request, body []byte) (err error) {
	plan := c.retryPlan(r.persistent)
	var refresh, redialed bool
	for sleep(ctx, time.Until(plan.notBefore[plan.node])) {
		r.node = plan.node
		if err = c.attempt(ctx, plan.node, r, body, refresh); err == nil {
			return nil
		}
		if deadline, limited := ctx.Deadline(); limited && !time.Now().Before(deadline) {
			<-ctx.Done() // A dial can notice the deadline before the context does.
		}
		failure, _ := as[*transport.Failure](err)
		response, _ := err.(*Error)
		r.uncertain = r.uncertain || mayHaveApplied(failure, response)
		refresh = !refresh && response != nil && response.Status == 401 && c.config.token != nil
		switch {
		case ctx.Err() != nil:
			return contextError(ctx)
		case err == errMoved:
			plan.node = c.router.first(time.Now())
			continue
		case refresh:
			continue
		case failure == nil && (response == nil || !response.transient()):
			return err
		case failure != nil && failure.Stale && !redialed && !r.unrepeatable:
			redialed = true
			continue
		}
		if !plan.advance(response, time.Now(), jitter) || r.unrepeatable && r.uncertain {
			return err
		}
		if r.onRetry != nil {
			r.onRetry(err)
		}
	}
	if err != nil {
		return fmt.Errorf("%w; %w", contextError(ctx), lastAttempt{err})
	}
	return contextError(ctx)
}

// lastAttempt explains why a request was still being retried when its context ended.
type lastAttempt struct{ err error }

func (e lastAttempt) Error() string { return "the last attempt failed with: " + e.err.Error() }
func (e lastAttempt) Unwrap() error { return e.err }

func mayHaveApplied(failure *transport.Failure, response *Error) bool {
	if response == nil {
		return failure != nil && failure.Sent
	}
	return response.transient() && (response.Code == "" || response.Status >= 500 && response.Status != 507)
}

// A retryPlan chooses the node and the time of each attempt of one request.
type retryPlan struct {
	node                      int
	notBefore                 []time.Time // by node, because Retry-After binds only its sender
	failures, throttled       int
	maxFailures, maxThrottled int
	onFailure, onThrottle     backoff
}

func (c *Client) retryPlan(persistent bool) retryPlan {
	plan := retryPlan{
		node: c.router.first(time.Now()), notBefore: make([]time.Time, len(c.nodes)),
		maxFailures: max(c.config.attempts, len(c.nodes)), maxThrottled: c.config.throttledAttempts,
		onFailure:  backoff{c.config.retryDelay, time.Minute, 2},
		onThrottle: backoff{500 * time.Millisecond, 30 * time.Second, 2},
	}
	if persistent {
		plan.maxFailures, plan.maxThrottled = math.MaxInt, math.MaxInt
		plan.onFailure, plan.onThrottle = outageBackoff, outageBackoff
	}
	return plan
}

// advance records a failure, whose response may be nil, and reports whether to try again.
func (p *retryPlan) advance(response *Error, now time.Time, jitter func(time.Duration) time.Duration) bool {
	response = cmp.Or(response, &Error{})
	if response.Status == 429 {
		p.throttled++
		p.notBefore[p.node] = now.Add(max(response.retryAfter, jitter(p.onThrottle.after(p.throttled))))
		return p.throttled < p.maxThrottled
	}
	round := p.failures/len(p.notBefore) + 1
	p.failures++
	p.notBefore[p.node] = now.Add(max(response.retryAfter, jitter(p.onFailure.after(round))))
	p.node = slices.Index(p.notBefore, slices.MinFunc(p.notBefore, time.Time.Compare))
	// During an election every node fails at once, so the request gets a second round.
	if response.Status == 503 && len(p.notBefore) > 1 {
		p.maxFailures = max(p.maxFailures, 2*len(p.notBefore))
	}
	return p.failures < p.maxFailures
}

func (c *Client) attempt(ctx context.Context, node int, r *request, body []byte, refresh bool) error {
	header, target := c.config.header.Clone(), r.path
	if c.config.token != nil {
		token, err := c.token(ctx, refresh)
		if err != nil {
			return &transport.Failure{Err: fmt.Errorf("queen: could not get a token: %w", err)}
		}
		header.Set("Authorization", "Bearer "+token)
	}
	if body != nil {
		header.Set("Content-Type", "application/json")
	}
	if r.key != "" {
		header.Set("Idempotency-Key", r.key)
	}
	if r.popName != "" {
		header.Set("Queen-Pop-Id", r.popName)
		header.Set("Queen-Worker", processName())
	}
	if len(r.query) > 0 {
		target += "?" + strings.ReplaceAll(r.query.values().Encode(), "+", "%20")
	}
	if len(c.nodes) > 1 && !r.unrepeatable && !r.pinned {
		var unwatch func()
		ctx, unwatch = c.router.watch(ctx, r, node)
		defer unwatch()
		defer time.AfterFunc(silenceTime, func() { c.watchSilence(ctx, node) }).Stop()
	}
	response, err := c.nodes[node].Do(ctx, transport.Request{
		Method: r.method, Target: target, Header: header, Body: body,
		Timeout: cmp.Or(r.timeout, c.config.timeout) + r.wait, Drain: r.popName != "", Unrepeatable: r.unrepeatable,
	})
	if err != nil {
		switch context.Cause(ctx) {
		case errMoved:
			return errMoved
		case errSilent:
			failure, _ := as[*transport.Failure](err)
			err = &transport.Failure{Sent: mayHaveApplied(failure, nil), Err: errSilent}
			fallthrough
		case nil:
			c.router.recordHealth(node, false, time.Now())
		}
		return fmt.Errorf("queen: %w", err)
	}
	if r.loseResponse {
		r.loseResponse = false
		return &transport.Failure{Sent: true, Stale: true, Err: errors.New("queentest dropped the response")}
	}
	for ignored := range strings.SplitSeq(response.Header.Get("Queen-Ignored"), ", ") {
		if ignored != "" && !strings.HasSuffix(ignored, "onceField") { // That is only a hint.
			c.warnOnce("the broker ignored part of a request", "ignored", ignored, "path", r.path)
		}
	}
	err = r.decode(response)
	if failure, _ := err.(*Error); mayHaveApplied(nil, failure) {
		c.router.recordHealth(node, false, time.Now())
		return err
	}
	id, leaderID := response.Header.Get("Queen-Node"), response.Header.Get("Queen-Leader")
	for _, other := range c.router.recordResponse(node, id, leaderID, r.key != "" || r.popName != "", time.Now()) {
		go c.probe(other)
	}
	return err
}

func (c *Client) token(caller context.Context, refresh bool) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.config.timeout)
	defer cancel()
	defer context.AfterFunc(caller, cancel)()
	return c.config.token(ctx, refresh)
}

func (r *request) decode(response transport.Response) error {
	reflect.ValueOf(r.result).Elem().SetZero() // An earlier attempt may have filled a part.
	if response.Status == 204 && r.mayBeEmpty {
		return nil
	}
	if response.Status < 300 && json.Unmarshal(response.Body, r.result) == nil && (r.complete == nil || r.complete()) {
		return nil
	}
	failure := &Error{Status: response.Status, Message: truncate(string(response.Body), 200)}
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 32); err == nil {
		failure.retryAfter = min(time.Duration(seconds)*time.Second, time.Minute)
	}
	var body struct{ Error, Code, Reason, Detail string }
	if response.Status < 400 || json.Unmarshal(response.Body, &body) != nil || !isCode(body.Code) && !isCode(body.Reason) {
		return failure
	}
	if body.Code == "" && isCode(body.Error) {
		body.Code = body.Error
	}
	failure.Code, failure.Reason = cmp.Or(body.Code, body.Reason), body.Reason
	failure.Message = cmp.Or(body.Detail, body.Error, body.Reason)
	return failure
}

func isCode(text string) bool {
	return text != "" && strings.Trim(text, "abcdefghijklmnopqrstuvwxyz_") == ""
}

// A sender is a client, or a worker's session.
type sender interface {
	send(ctx context.Context, r *request) error
}

// A persistentSender retries until the context ends.
type persistentSender struct{ sender }

func (s persistentSender) send(ctx context.Context, r *request) error {
	r.persistent = true
	return s.sender.send(ctx, r)
}

// fetch sends a request, and decodes a response that complete accepts.
func fetch[R any](ctx context.Context, via sender, r *request, complete func(*R) bool) (R, error) {
	var result, zero R
	r.result, r.complete = &result, func() bool { return complete(&result) }
	if err := via.send(ctx, r); err != nil {
		return zero, err
	}
	return result, nil
}

type operationResult interface{ complete() bool }

// opEcho is part of every result of a KV or lock operation.
type opEcho struct{ Op string }

func (e opEcho) complete() bool { return e.Op != "" }

func allComplete[R operationResult](results []R, count int) bool {
	return len(results) == count && !slices.ContainsFunc(results, func(r R) bool { return !r.complete() })
}

// operate posts a list of operations, and returns one result for each. An empty key marks a read.
func operate[R operationResult, O any](ctx context.Context, via sender, resource, key string, operations ...O) ([]R, error) {
	type envelope struct {
		Results  []R
		KVReason string
	}
	response, err := fetch(ctx, via, &request{
		method: "POST", path: route(resource), body: parameters{"operations": operations}, key: key, writes: key != "",
	}, func(e *envelope) bool {
		return e.KVReason != "" || allComplete(e.Results, len(operations))
	})
	if response.KVReason != "" {
		return nil, conflictError(response.KVReason)
	}
	return response.Results, err
}
