package queen

import (
	"context"
	"sync"
	"time"

	"queen/internal/failover"
)

const (
	maxPartitionsPerPop = 64
	longPoll            = 30 * time.Second
	// refillDelay lets the slots that one commit frees share a pop.
	refillDelay = time.Millisecond
	// popTime is how long a pop may take to bring in a message that is ready.
	popTime = 100 * time.Millisecond
)

// A poller leases batches for a worker's free slots. A pop reserves the slots that it may fill.
type poller struct {
	config   *workerConfig
	session  *session
	gatherer *gatherer
	stopping context.Context
	process  func(leased *batch, partitions [][]*rawMessage)
	fail     func(error)
	wake     chan struct{}
	// work counts the pops and the batches in progress.
	work sync.WaitGroup

	mu         sync.Mutex
	partitions int // that have a slot or wait for one
	reserved   int
	openPops   int
	batches    int
	subscribed bool // a pop has returned, so the consumer group exists
}

type reservation struct {
	slots   int
	pop     parameters
	untrack func()
}

// run starts pops until the worker stops.
func (p *poller) run() {
	for p.stopping.Err() == nil {
		resumed := suspects.pause()
		if resumed == nil {
			p.fill()
		}
		select {
		case <-p.wake:
			sleep(p.stopping, refillDelay)
		case <-resumed:
		case <-p.stopping.Done():
		}
	}
}

func (p *poller) fill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for slots := p.slotsToFill(); slots > 0; slots = p.slotsToFill() {
		p.openPops++
		p.work.Add(1)
		go p.poll(p.reserve(slots), p.subscribed)
	}
}

func (p *poller) slotsToFill() int {
	free := p.config.concurrency - p.partitions - p.reserved
	if free < p.slotsPerPop() && p.openPops > 0 {
		return 0 // Slots become free one by one, and each would get a long poll of its own.
	}
	return min(free, p.slotsPerPop())
}

func (p *poller) slotsPerPop() int {
	if p.config.batch == 0 {
		return maxPartitionsPerPop
	}
	return min(p.config.batch, maxPartitionsPerPop)
}

func (p *poller) reserve(slots int) *reservation {
	const perPartition, maxBatch = 50, 1000
	p.reserved += slots
	pop := p.config.subscription.workerSubscription()
	pop["partitions"], pop["leaseSeconds"], pop["state"] = slots, p.config.leaseSeconds, p.config.stateNamespace
	pop["onceField"] = p.config.onceField
	if pop["batch"] = p.config.batch; p.config.batch == 0 {
		pop["batch"], pop["perPartition"] = min(maxBatch, perPartition*slots), perPartition
	}
	return &reservation{slots, pop.withoutZeros(), suspects.trackPop()}
}

// reserveFreed returns a pop for the slots that a commit frees, or nil. The caller must deliver it.
func (p *poller) reserveFreed(freed int) *reservation {
	p.mu.Lock()
	defer p.mu.Unlock()
	slots := min(freed-max(0, p.partitions-p.config.concurrency), p.slotsPerPop())
	if slots <= 0 || p.stopping.Err() != nil || suspects.pause() != nil {
		return nil
	}
	next := p.reserve(slots)
	next.pop["queue"] = p.config.queue.name
	return next
}

func (p *poller) poll(reserved *reservation, wait bool) {
	defer p.work.Done()
	// A stop lets a new pop finish, because a proxy may hold its response.
	ctx, cancel := context.WithCancel(p.session.halted)
	defer cancel()
	due := time.Now().Add(popTime)
	defer context.AfterFunc(p.stopping, func() {
		sleep(ctx, time.Until(due))
		cancel()
	})()
	pollTime := longPoll
	if p.session.client.oneAddress.Load() {
		pollTime = failover.OneAddressPoll
	}
	reserved.pop["wait"], reserved.pop["timeout"] = wait, pollTime.Milliseconds()
	pop := popRequest(p.config.queue.name, reserved.pop, pollTime)
	pop.queues = []definition{p.config.queue}
	// A pop that does not wait shows at once that an outage has ended.
	pop.onRetry = func(error) { pop.query["wait"], pop.wait = false, 0 }
	leased, err := fetch(ctx, p.session, pop, hasMessages)
	if err != nil && p.stopping.Err() == nil {
		p.fail(err)
	}
	if wait && len(leased.Messages) == 0 {
		sleep(p.stopping, time.Until(due)) // A server that never waits must not cause a busy loop.
	}
	p.deliver(reserved, &leased)
	p.update(func() { p.openPops--; p.subscribed = p.subscribed || err == nil })
}

// deliver turns a reservation into partitions. The batch may be empty.
func (p *poller) deliver(reserved *reservation, leased *batch) {
	defer reserved.untrack()
	partitions := leased.partitions()
	p.update(func() {
		p.reserved -= reserved.slots
		p.partitions += len(partitions)
		if len(partitions) > 0 {
			p.batches++
			p.subscribed = true
		}
	})
	if len(partitions) > 0 {
		p.process(leased, partitions)
	}
}

func (p *poller) partitionDone() { p.update(func() { p.partitions-- }) }

func (p *poller) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.gatherer.setActive(min(p.partitions, p.config.concurrency))
	if p.slotsToFill() > 0 {
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
}

func (p *poller) progress() (batches, partitions int, subscribed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.batches, p.partitions, p.subscribed
}
