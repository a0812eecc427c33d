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

	"queen/internal/failover"
	"queen/internal/strictjson"
	"queen/internal/transport"
)

// A request is one call of the HTTP API. All its attempts send the same body and key.
type request struct {
	method, path string
	query        parameters
	body         any
	key          string       // Idempotency-Key
	replayKey    string       // the Idempotency-Key of a replay of dead letters, which gets no final verdict
	popName      string       // makes a repeat return the batch that an earlier attempt has leased
	hasSteps     bool         // each has its own idempotency key
	queues       []definition // through which it writes or pops

	result any // a pointer
	// complete checks the decoded result. A success that fails it did not come from the broker.
	complete   func() bool
	mayBeEmpty bool
	// judge replaces the decoding of the result, for a route whose error responses have one too.
	judge func(transport.Response) error

	timeout, wait time.Duration
	writes        bool
	persistent    bool // retry until the context ends
	unrepeatable  bool // a repeat could do more than the first attempt, so it waits at a silent node; see mayRepeat
	raw           bool // a write from Client.Do, so its effect is unknown
	loseResponse  bool // a fault that queentest injects
	onRetry       func(error)

	attempts       attempts
	requiredQueues string
	node           int // of the latest attempt
	stalls         int // attempts that have reached their stall limit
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
	err = c.sendRequiringQueues(ctx, r, body)
	if err != nil && r.attempts.inDoubt() && ctx.Err() != nil && c.recoverBatch(ctx, r) {
		return nil
	}
	// A worker fences its own abandoned attempts, so it takes a lost condition as it is.
	if r.writes && r.attempts.inDoubt() && !r.attempts.settled && (err != nil || r.key != "" && !r.persistent) {
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, cmp.Or(err, errRepeatInconclusive))
	}
	return err
}

func (c *Client) retry(ctx context.Context, r *request, body []byte) (err error) {
	plan := c.retryPlan(r.persistent)
	var refresh, redialed bool
	for sleep(ctx, time.Until(plan.notBefore[plan.node])) {
		if r.writes && r.key != "" && !r.persistent && r.attempts.inDoubt() && r.attempts.doubtAge() >= failover.RepeatWindow {
			return errTooOldToRepeat
		}
		r.node = plan.node
		stallLimit, sentAt := c.stallLimit(r, body), time.Now()
		err = c.checkLevel(ctx, r, refresh)
		attempted := err == nil
		if attempted {
			if err = c.attempt(ctx, r, body, cmp.Or(stallLimit, r.timeout, c.config.timeout), refresh); err == nil {
				return nil
			}
		}
		if deadline, limited := ctx.Deadline(); limited && !time.Now().Before(deadline) {
			<-ctx.Done() // A dial can notice the deadline before the context does.
		}
		failure, _ := as[*transport.Failure](err)
		response, _ := err.(*Error)
		reaction := judgeAttempt(err)
		reaction.InDoubt = reaction.InDoubt && attempted
		if reaction.InDoubt || err == errMoved {
			r.attempts.abandon(sentAt)
		}
		refresh = !refresh && response != nil && response.Status == 401 && c.config.token != nil
		switch {
		case ctx.Err() != nil:
			return contextError(ctx)
		case err == errMoved:
			plan.node = c.router.first(time.Now())
			continue
		case refresh:
			continue
		case reaction.Action == failover.Report:
			return err
		case stallLimit > 0 && failure != nil && failure.Sent && isTimeout(err):
			r.stalls++ // The failure has closed the idle connections.
			continue
		case failure != nil && failure.Stale && !redialed && !r.unrepeatable:
			redialed = true
			continue
		}
		if !plan.advance(reaction, cmp.Or(response, &Error{}).retryAfter, time.Now(), jitter) || reaction.InDoubt && !r.mayRepeat(cmp.Or(response, &Error{})) {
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

// mayRepeat judges an attempt that may have applied. The response is zero if there was none.
func (r *request) mayRepeat(response *Error) bool {
	if !r.unrepeatable || response.Code == "shutting_down" {
		return true
	}
	return !r.raw && failover.RepeatsUnfenced(r.method, r.path, response.Status, response.Code)
}

// lastAttempt explains why a request was still being retried when its context ended.
type lastAttempt struct{ err error }

func (e lastAttempt) Error() string { return "the last attempt failed with: " + e.err.Error() }
func (e lastAttempt) Unwrap() error { return e.err }

// judgeAttempt applies the failover policy to the error of an attempt.
func judgeAttempt(err error) failover.Reaction {
	if response, ok := err.(*Error); ok {
		return failover.ReactTo(failover.Response, response.Status, response.Code)
	}
	switch failure, ok := as[*transport.Failure](err); {
	case !ok:
		return failover.Reaction{Action: failover.Report}
	case failure.Sent:
		return failover.ReactTo(failover.Lost, 0, "")
	}
	return failover.ReactTo(failover.NotSent, 0, "")
}

// stallLimit returns the shortened timeout of the next attempt, or 0.
func (c *Client) stallLimit(r *request, body []byte) time.Duration {
	// The wait of such a pop is unknown, and a repeat cannot recover a batch that it has leased.
	isUnnamedPop := r.popName == "" && strings.HasPrefix(r.path, "/api/v1/pop")
	if c.oneAddress.Load() && !r.unrepeatable && !isUnnamedPop {
		if limit := failover.StallLimit(r.path, len(body), r.stalls); limit < cmp.Or(r.timeout, c.config.timeout) {
			return limit
		}
	}
	return 0
}

// A retryPlan chooses the node and the time of each attempt of one request.
type retryPlan struct {
	node                      int
	notBefore                 []time.Time // by node, because Retry-After binds only its sender
	attempts                  []int       // by node
	sawElection               bool
	failures, throttled       int
	maxFailures, maxThrottled int
	onFailure, onThrottle     backoff
}

func (c *Client) retryPlan(persistent bool) retryPlan {
	plan := retryPlan{
		node: c.router.first(time.Now()), notBefore: make([]time.Time, len(c.nodes)), attempts: make([]int, len(c.nodes)),
		maxFailures: c.config.attempts, maxThrottled: c.config.throttledAttempts,
		onFailure:  backoff{c.config.retryDelay, time.Minute, 2},
		onThrottle: backoff{500 * time.Millisecond, 30 * time.Second, 2},
	}
	if persistent {
		plan.maxFailures, plan.maxThrottled = math.MaxInt, math.MaxInt
		plan.onFailure, plan.onThrottle = outageBackoff, outageBackoff
	}
	return plan
}

// advance records a failure, and reports whether to try again.
func (p *retryPlan) advance(reaction failover.Reaction, retryAfter time.Duration, now time.Time, jitter func(time.Duration) time.Duration) bool {
	count, limit, delays, nodes := &p.failures, p.maxFailures, p.onFailure, 1
	if reaction.Action == failover.Move {
		nodes = len(p.notBefore)
	}
	if reaction.Budget == failover.Capacity {
		count, limit, delays = &p.throttled, p.maxThrottled, p.onThrottle
	}
	p.sawElection = p.sawElection || reaction.Budget == failover.Election
	p.notBefore[p.node] = now.Add(max(retryAfter, jitter(delays.after(*count/nodes+1))))
	p.attempts[p.node]++
	*count++
	// Beyond the limit, each node still gets its own attempts, however many a dead one has used.
	switch {
	case nodes == 1:
		return *count < limit
	case *count < limit:
		return p.moveToEarliest(math.MaxInt)
	case p.sawElection && reaction.Budget != failover.Capacity:
		return p.moveToEarliest(2)
	}
	return p.moveToEarliest(1)
}

// moveToEarliest chooses the node that is ready first, among those with fewer than maxAttempts
// attempts. It reports whether there is one.
func (p *retryPlan) moveToEarliest(maxAttempts int) (found bool) {
	for node, notBefore := range p.notBefore {
		if p.attempts[node] < maxAttempts && (!found || notBefore.Before(p.notBefore[p.node])) {
			p.node, found = node, true
		}
	}
	return found
}

// attempt sends the request to r.node. The timeout is in addition to a long poll's wait.
func (c *Client) attempt(ctx context.Context, r *request, body []byte, timeout time.Duration, refresh bool) error {
	node := r.node
	header, target := c.config.header.Clone(), r.path
	if c.config.token != nil {
		token, err := c.token(ctx, refresh)
		if err != nil {
			return &transport.Failure{Err: fmt.Errorf("queen: could not get a token: %w", err)}
		}
		header.Set("Authorization", "Bearer "+token)
	}
	authorization := header["Authorization"]
	if body != nil {
		header.Set("Content-Type", "application/json")
	}
	if key := cmp.Or(r.key, r.replayKey); key != "" {
		header.Set("Idempotency-Key", key)
	}
	if r.popName != "" {
		header.Set("Queen-Pop-Id", r.popName)
		header.Set("Queen-Worker", processName())
	}
	if r.key != "" || r.popName != "" || r.hasSteps {
		header.Set("Queen-Attempt", strconv.Itoa(r.attempts.abandoned+1))
	} else if r.method != "GET" {
		if r.attempts.callID == "" {
			r.attempts.callID = newID()
		}
		header.Set("Queen-Attempt", strconv.Itoa(r.attempts.abandoned+1)+";call="+r.attempts.callID)
	}
	if r.requiredQueues != "" {
		header.Set("Queen-Require-Queues", r.requiredQueues)
	}
	if len(r.query) > 0 {
		target += "?" + strings.ReplaceAll(r.query.values().Encode(), "+", "%20")
	}
	if len(c.nodes) > 1 && !r.unrepeatable {
		var unwatch func()
		ctx, unwatch = c.router.watch(ctx, r, node)
		defer unwatch()
		defer time.AfterFunc(silenceTime, func() { c.watchSilence(ctx, node, authorization) }).Stop()
	}
	response, err := c.nodes[node].Do(ctx, transport.Request{
		Method: r.method, Target: target, Header: header, Body: body,
		Timeout: timeout + r.wait, Drain: r.popName != "", Unrepeatable: r.unrepeatable,
	})
	if err != nil {
		switch context.Cause(ctx) {
		case errMoved:
			return errMoved
		case errSilent:
			err = &transport.Failure{Sent: judgeAttempt(err).InDoubt, Err: errSilent}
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
	if r.key != "" && r.attempts.inDoubt() {
		final := response.Header.Get("Queen-Final") == "true"
		r.attempts.settled = !failover.LeavesOutcomeUnknown(response.Status, response.Body, final, r.attempts.doubtAge())
	}
	err = r.decode(response)
	if err != nil && judgeAttempt(err).AvoidsNode {
		c.router.recordHealth(node, false, time.Now())
		return err
	}
	id, leaderID := response.Header.Get("Queen-Node"), response.Header.Get("Queen-Leader")
	if id != "" && len(c.nodes) == 1 {
		c.oneAddress.Store(true)
	}
	for _, other := range c.router.recordResponse(node, id, leaderID, time.Now()) {
		go c.probe(other, authorization)
	}
	if len(c.nodes) > 1 && c.router.sawBalancer.Swap(false) {
		c.warnOnce("one of several URLs has reached different nodes; if it is a load balancer, a request to a frozen node waits for its timeout, so give either the nodes' URLs or a single load balancer's")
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
	if r.judge != nil {
		return r.judge(response)
	}
	reflect.ValueOf(r.result).Elem().SetZero() // An earlier attempt may have filled a part.
	if response.Status == 204 && r.mayBeEmpty {
		return nil
	}
	if response.Status < 300 && json.Unmarshal(response.Body, r.result) == nil && (r.complete == nil || r.complete()) {
		return nil
	}
	return errorOfResponse(response)
}

func errorOfResponse(response transport.Response) *Error {
	failure := &Error{Status: response.Status, Message: truncate(string(response.Body), 200)}
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 32); err == nil {
		failure.retryAfter = min(time.Duration(seconds)*time.Second, time.Minute)
	}
	var body struct{ Error, Code, Reason, Detail string }
	if response.Status < 400 || json.Unmarshal(response.Body, &body) != nil || !isCode(body.Code) {
		return failure
	}
	failure.Code, failure.Reason = body.Code, body.Reason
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
