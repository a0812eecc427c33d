package queen

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// A gatherer measures its waits in ticks of a timer, so time in which the process had no CPU does not count.
const (
	gatherTick = time.Millisecond
	// quietTicks is how long reads and commits wait for running handlers while nothing happens.
	quietTicks = 2
	// The short wait limits reads and a full group, and the long wait other commits.
	shortWaitTicks, longWaitTicks = 5, 50
	// fullGroup is the number of commits that do not wait for a request in flight.
	fullGroup = 32
)

// A gatherer lets a worker's partitions share requests. It holds reads and commits until every
// partition waits here, so that none could join them. Only commits also wait for requests in flight:
// otherwise partitions that once fell into separate groups would never share a request again.
type gatherer struct {
	sendReads   func([]*read)
	sendCommits func([]*commit)
	progressed  atomic.Bool // since the last tick

	mu       sync.Mutex
	active   int // partitions that have a slot
	inFlight int // reads and commits
	reads    []*read
	commits  []*commit
	ticking  bool
	// The ticks without progress, and those for which the oldest read and commit have waited.
	quiet, readAge, commitAge int
}

func (g *gatherer) addRead(r *read)     { g.update(func() { g.reads = append(g.reads, r) }) }
func (g *gatherer) addCommit(c *commit) { g.update(func() { g.commits = append(g.commits, c) }) }
func (g *gatherer) setActive(count int) { g.update(func() { g.active = count }) }

// finish records the end of a request for count reads or commits.
func (g *gatherer) finish(count int) { g.update(func() { g.inFlight -= count }) }

func (g *gatherer) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	g.quiet = 0
	g.dispatch()
}

func (g *gatherer) tick() {
	runtime.Gosched() // A timer preempts partitions that only wait for a CPU.
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.quiet++; g.progressed.Swap(false) {
		g.quiet = 0
	}
	g.ticking, g.readAge, g.commitAge = false, g.readAge+min(1, len(g.reads)), g.commitAge+min(1, len(g.commits))
	g.dispatch()
}

// due reports which of the two kinds must be sent now.
func (g *gatherer) due() (reads, commits bool) {
	elsewhere := len(g.reads) + g.inFlight
	complete := len(g.commits)+elsewhere >= g.active || g.quiet > quietTicks
	full := len(g.commits) >= fullGroup && (complete || g.commitAge >= shortWaitTicks)
	return complete || g.readAge >= shortWaitTicks, complete && elsewhere == 0 || full || g.commitAge >= longWaitTicks
}

func (g *gatherer) dispatch() {
	readsDue, commitsDue := g.due()
	if readsDue {
		for _, reads := range pack(g.reads, maxReadKeys, func(r *read) int { return len(r.ids) }) {
			go g.sendReads(reads)
		}
		g.inFlight, g.reads, g.readAge = g.inFlight+len(g.reads), nil, 0
	}
	if commitsDue {
		for _, commits := range pack(g.commits, maxCommitBytes, func(c *commit) int { return len(c.body) }) {
			go g.sendCommits(commits)
		}
		g.inFlight, g.commits, g.commitAge = g.inFlight+len(g.commits), nil, 0
	}
	if !g.ticking && len(g.reads)+len(g.commits) > 0 {
		g.ticking = true
		time.AfterFunc(gatherTick, g.tick)
	}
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
