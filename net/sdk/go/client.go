package queen

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"queen/internal/failover"
	"queen/internal/strictjson"
	"queen/internal/testhook"
	"queen/internal/transport"
)

// A Client sends requests to a node or a cluster, with retries and failover. It prefers the URL
// that reaches the leader. It is safe for concurrent use.
type Client struct {
	config clientConfig
	urls   string // sorted and joined, to recognize the clients of one cluster
	nodes  []*transport.Node
	router router
	level  levelCheck
	hooks  *testhook.Hooks
	// oneAddress means that the only URL leads to a cluster, perhaps through a load balancer.
	oneAddress atomic.Bool

	pushes        pushMerger
	turns         turnTable
	createdQueues nameSet
	flows         declaredFlows
	warnings      nameSet

	// Close ends these in order, because each needs the later ones to finish.
	workers, lockTasks, locks, requests *taskGroup
}

// NewClient returns a client of the nodes at the URLs. It sends no request.
//
// The cluster must be at format level 11, which the client checks before its first call. Below that
// level, calls fail with an [*Error] whose code is "cluster_version", and workers wait.
func NewClient(urls []string, options ...ClientOption) (*Client, error) {
	if len(urls) == 0 {
		return nil, errors.New("queen: NewClient needs the URL of a broker")
	}
	config := clientConfig{
		timeout: 30 * time.Second, attempts: 3, throttledAttempts: 10, retryDelay: time.Second,
		header: http.Header{"User-Agent": {"queen-go"}}, log: slog.Default(),
	}
	if err := applyOptions(&config, options); err != nil {
		return nil, err
	}
	config.header.Set("Queen-Level", strconv.Itoa(requiredLevel))
	c := &Client{
		config: config, urls: strings.Join(slices.Sorted(slices.Values(urls)), " "), hooks: testhook.For(urls[0]),
		workers: newTaskGroup(), lockTasks: newTaskGroup(), locks: newTaskGroup(), requests: newTaskGroup(),
	}
	c.flows.policies = map[string]map[string]json.RawMessage{}
	c.pushes = pushMerger{client: c, queues: map[string]*pushQueue{}}
	for _, address := range urls {
		node, err := transport.NewNode(address, config.tls)
		if err != nil {
			return nil, fmt.Errorf("queen: %w", err)
		}
		c.nodes = append(c.nodes, node)
	}
	c.router = router{nodes: make([]nodeState, len(urls)), fallback: rand.N(len(urls)), waiting: map[*request]openAttempt{}}
	return c, nil
}

// Close stops the client's workers gracefully, ends the tasks of [Lock.Run], releases its locks,
// cancels its other calls and closes its connections. It can be called repeatedly, and always returns
// nil. Since it waits for the workers, a handler or event callback must cancel the context of
// [Worker.Run] instead.
func (c *Client) Close() error {
	c.workers.close()
	c.lockTasks.close()
	c.locks.close()
	c.requests.close()
	for _, node := range c.nodes {
		node.Close()
	}
	return nil
}

// Do calls a route that has no method of its own. The path is escaped and may have a query, as in
// "/api/v1/dlq?queue=orders". Body and result are JSON values, and either may be nil.
//
// Any method but GET counts as a write. Not every route can recognize a repeat, so Do does not
// resend a write that may have arrived, and returns [ErrOutcomeUnknown]. The same applies to a
// pop with autoAck or commitOnDelivery, whose repeat would take further messages.
func (c *Client) Do(ctx context.Context, method, path string, body, result any) error {
	if !strings.HasPrefix(path, "/") || strings.ContainsAny(path, " #") {
		return fmt.Errorf("queen: the path %q must start with a slash and be escaped", path)
	}
	var response json.RawMessage
	writes, commitsOnDelivery := method != http.MethodGet, failover.CommitsOnDelivery(path)
	r := &request{
		method: method, path: path, body: body, result: &response,
		writes: writes, unrepeatable: writes || commitsOnDelivery, raw: writes, mayBeEmpty: true,
	}
	err := c.send(ctx, r)
	if err != nil && !writes && commitsOnDelivery && r.attempts.inDoubt() {
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	if err != nil || result == nil || response == nil {
		return err
	}
	return strictjson.Unmarshal(response, result)
}

func (c *Client) warnOnce(message string, attributes ...any) {
	if c.warnings.add(fmt.Sprint(message, attributes)) {
		c.config.log.Warn("queen: "+message, attributes...)
	}
}

// A taskGroup counts the tasks that must end before a client is closed.
type taskGroup struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	mu     sync.Mutex
	active sync.WaitGroup
}

func newTaskGroup() *taskGroup {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &taskGroup{ctx: ctx, cancel: cancel}
}

// begin returns a context that also ends when the group closes, and the function that ends the task.
func (g *taskGroup) begin(ctx context.Context) (context.Context, func(), error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() != nil {
		return nil, nil, ErrClosed
	}
	g.active.Add(1)
	ctx, cancel := withEndOf(ctx, g.ctx)
	return ctx, func() {
		cancel()
		g.active.Done()
	}, nil
}

func (g *taskGroup) close() {
	g.mu.Lock()
	g.cancel(ErrClosed)
	g.mu.Unlock()
	g.active.Wait()
}
