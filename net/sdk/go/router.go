package queen

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// recheckTime is how long the router trusts what it has learned about a URL.
	recheckTime = time.Minute
	// probeInterval separates the health checks of a failed node, and limits each.
	probeInterval = 2 * time.Second
	// silenceTime is how long requests wait at a silent node before its health is checked.
	silenceTime = 2 * time.Second
)

// A router learns from responses which URL reaches the leader. Nodes are positions in the client's
// list of URLs. It sends nothing itself, and is safe for concurrent use.
type router struct {
	mu       sync.Mutex
	nodes    []nodeState
	fallback int // serves while no URL is known to reach the leader
	leaderID string
	waiting  map[*request]openAttempt
	// sawBalancer means that a URL has shown another id, which the client has not yet reported.
	sawBalancer atomic.Bool
}

type nodeState struct {
	id string
	// A URL that has shown several ids counts as a load balancer until balancedUntil.
	balancedUntil, probeAt time.Time
	// checkedAt is the time of the last response, or of the last check for silence.
	checkedAt   time.Time
	respondedAt time.Time
	// A candidate has passed a health check, so the next command goes there to learn its id.
	down, candidate bool
}

type openAttempt struct {
	node     int
	longPoll bool
	cancel   context.CancelCauseFunc
}

// The causes with which the router cancels an attempt.
var (
	errMoved  = errors.New("the pop moves to the leader")
	errSilent = errors.New("the node has stopped responding")
)

func (n nodeState) identified(now time.Time) bool { return n.id != "" && now.After(n.balancedUntil) }

func (r *router) leader(now time.Time) int {
	return slices.IndexFunc(r.nodes, func(n nodeState) bool { return n.identified(now) && n.id == r.leaderID && !n.down })
}

// first returns the node for a request's first attempt.
func (r *router) first(now time.Time) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if node := r.leader(now); node >= 0 {
		return node
	}
	if node := slices.IndexFunc(r.nodes, func(n nodeState) bool { return n.candidate }); node >= 0 {
		return node
	}
	return r.fallback
}

// recordHealth records a failed request, or the result of a health check.
func (r *router) recordHealth(node int, healthy bool, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state := &r.nodes[node]
	if state.down, state.candidate = !healthy, healthy; !healthy {
		state.probeAt = now.Add(probeInterval)
	}
}

// recordResponse takes the ids in a response, and returns the nodes whose health the caller must
// check. Only the response to a command has ids, and only in a cluster.
func (r *router) recordResponse(node int, id, leaderID string, now time.Time) (probes []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state := &r.nodes[node]
	state.down, state.checkedAt, state.respondedAt = false, now, now
	if r.nodes[r.fallback].down {
		r.fallback = node
	}
	if id != "" && state.id != "" && id != state.id {
		state.balancedUntil = now.Add(recheckTime)
		r.sawBalancer.Store(true)
	}
	if id != "" {
		state.id, state.candidate, state.probeAt = id, false, now.Add(recheckTime)
	}
	if leaderID == "" {
		return nil
	}
	elected := leaderID != r.leaderID // The new leader may have failed a request during its election.
	r.leaderID = leaderID
	leader := r.leader(now)
	if leader < 0 {
		for i, other := range r.nodes {
			if now.After(other.probeAt) || elected && other.down {
				r.nodes[i].probeAt, probes = now.Add(recheckTime), append(probes, i)
			}
		}
		return probes
	}
	for _, attempt := range r.waiting {
		if attempt.longPoll && attempt.node != leader {
			attempt.cancel(errMoved)
		}
	}
	return nil
}

// recordFullDisk leaves a node whose disk is full. A known leader stays, because it hands over itself.
func (r *router) recordFullDisk(node int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fallback == node && len(r.nodes) > 1 {
		// The choice is random, because the next node in order may be down and lead back here.
		r.fallback = (node + 1 + rand.N(len(r.nodes)-1)) % len(r.nodes)
	}
}

// watch returns a context that ends when an attempt should be repeated at another node.
func (r *router) watch(ctx context.Context, call *request, node int) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting[call] = openAttempt{node, call.popName != "" && call.wait > 0, cancel}
	return ctx, func() {
		cancel(nil)
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.waiting, call)
	}
}

// beginSilenceCheck reports whether the caller must check a node. One check serves all its attempts.
func (r *router) beginSilenceCheck(node int, now time.Time) (due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if due = now.Sub(r.nodes[node].checkedAt) >= silenceTime; due {
		r.nodes[node].checkedAt = now
	}
	return due
}

// abandon cancels the attempts at a silent node, unless it has responded since the check began.
func (r *router) abandon(node int, checkBegan time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.nodes[node].respondedAt.After(checkBegan) {
		return
	}
	for _, attempt := range r.waiting {
		if attempt.node == node {
			attempt.cancel(errSilent)
		}
	}
}
