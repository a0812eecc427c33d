package queen

import (
	"runtime"
	"sync"
	"time"
)

const (
	// handlerWait is how long reads and commits wait for running handlers while nothing happens.
	handlerWait = 2 * time.Millisecond
	// maxGatherTime limits their whole wait, including that for requests in flight.
	maxGatherTime = lingerTime
	// fullGroup is the number of reads or commits that gain little from waiting for more.
	fullGroup = 32
)

// A gatherer lets a worker's partitions share requests. It holds reads and commits until every
// partition waits here, so that none could join them. Reads go first, because their handlers can
// then join the commits. Without the wait for requests in flight, partitions that once fell into
// separate groups would never share a request again.
type gatherer struct {
	sendReads   func([]*read)
	sendCommits func([]*commit)

	mu       sync.Mutex
	active   int // partitions that have a slot
	inFlight int // reads and commits
	reads    []*read
	commits  []*commit
	// heldSince is when the oldest of them arrived, and changedAt when anything last happened.
	heldSince, changedAt time.Time
	timer                *time.Timer
}

func (g *gatherer) addRead(r *read)     { g.update(func() { g.reads = append(g.reads, r) }) }
func (g *gatherer) addCommit(c *commit) { g.update(func() { g.commits = append(g.commits, c) }) }
func (g *gatherer) setActive(count int) { g.update(func() { g.active = count }) }

// finish records the end of a request for count reads or commits.
func (g *gatherer) finish(count int) {
	g.update(func() { g.inFlight -= count })
}

func (g *gatherer) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	g.changedAt = time.Now()
	g.dispatch()
}

func (g *gatherer) onTimer() {
	runtime.Gosched() // A timer preempts partitions that only wait for a CPU.
	g.mu.Lock()
	defer g.mu.Unlock()
	g.dispatch()
}

func (g *gatherer) dispatch() {
	if g.timer == nil {
		g.timer = time.AfterFunc(maxGatherTime, g.onTimer)
	}
	for now := time.Now(); len(g.reads)+len(g.commits) > 0; {
		if g.heldSince.IsZero() {
			g.heldSince = now
		}
		if wait := g.remainingWait(now); wait > 0 {
			g.timer.Reset(wait)
			return
		}
		g.flush()
	}
	g.heldSince = time.Time{}
	g.timer.Stop()
}

func (g *gatherer) remainingWait(now time.Time) time.Duration {
	held, age := len(g.reads)+len(g.commits), now.Sub(g.heldSince)
	switch {
	case g.inFlight > 0 && held < fullGroup:
		return maxGatherTime - age
	case held+g.inFlight >= g.active:
		return 0
	case held >= fullGroup:
		return handlerWait - age
	}
	return min(maxGatherTime-age, handlerWait-now.Sub(g.changedAt))
}

// flush sends the reads, or without any the commits.
func (g *gatherer) flush() {
	if len(g.reads) > 0 {
		for _, reads := range pack(g.reads, maxReadKeys, func(r *read) int { return len(r.ids) }) {
			go g.sendReads(reads)
		}
		g.inFlight, g.reads = g.inFlight+len(g.reads), nil
		return
	}
	for _, commits := range pack(g.commits, maxCommitBytes, func(c *commit) int { return len(c.body) }) {
		go g.sendCommits(commits)
	}
	g.inFlight, g.commits = g.inFlight+len(g.commits), nil
}

// pack cuts items into requests of limited size and count. An item above the limit goes alone.
func pack[T any](items []T, limit int, size func(T) int) (requests [][]T) {
	for len(items) > 0 {
		count, total := 1, size(items[0])
		for ; count < min(len(items), maxPartitionsPerPop); count++ {
			if total += size(items[count]); total > limit {
				break
			}
		}
		requests, items = append(requests, items[:count]), items[count:]
	}
	return requests
}
