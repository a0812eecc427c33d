package queen

import (
	"context"
	"strings"
	"sync/atomic"
	"time"
)

// A lease gives each partition of one pop a goroutine, and is renewed until the last has finished.
type lease struct {
	engine    *engine
	runs      []*partitionRun
	admission context.Context
	remaining atomic.Int32
	end       context.CancelFunc
	length    time.Duration
	renewedAt time.Time
}

func startLease(e *engine, leased *batch, partitions [][]*rawMessage) {
	ctx, end := context.WithCancel(e.session.halted)
	l := &lease{engine: e, admission: e.slots.admission(), end: end}
	l.length, l.renewedAt = time.Duration(e.config.leaseSeconds)*time.Second, time.Now()
	l.remaining.Store(int32(len(partitions)))
	markers := new(markerCache)
	for _, marker := range leased.Markers {
		markers.put(markerID(e.config.subscription.Group, marker.Key), marker.Version, time.Now())
	}
	for i, messages := range partitions {
		run := newPartitionRun(e, messages, markers)
		if i < len(leased.State) && leased.State[i].PartitionID == messages[0].PartitionID {
			state := leased.State[i].storedKey
			if !leased.State[i].Found {
				state = storedKey{}
			}
			run.ledger.stored[keyID{e.config.stateNamespace, messages[0].Partition}] = state
		}
		if run.suspect = e.expiries.isSuspect(&messages[0].Delivery, e.queue.Load().DeliveryLimit); run.suspect {
			run.isolation = suspects.enter()
		}
		l.runs = append(l.runs, run)
	}
	e.poller.work.Add(1)
	for _, run := range l.runs {
		go l.admit(run)
	}
	go l.keep(ctx)
}

func (l *lease) admit(run *partitionRun) {
	e := l.engine
	if run.isolation != nil {
		suspects.start(e.stopping, run.isolation)
	}
	switch {
	case run.suspect && run.isolation == nil:
		run.handBack(suspectTime)
		suspects.handedBack()
	case e.slots.acquire(l.admission) != nil:
		run.handBack(0)
	default:
		defer e.slots.release()
		// A queue can become unordered after the worker has started, but only before its first message.
		if first := run.messages[0]; !e.queue.Load().Unordered && strings.HasSuffix(first.Partition, "/"+first.TransactionID) {
			e.checkedUnordered.Do(func() { e.refreshQueue(e.stopping) })
		}
		run.run()
	}
	run.leaveQuarantine()
	if l.remaining.Add(-1) == 0 {
		l.end()
		e.poller.work.Done()
	}
	if run.runner.isRunning() { // A cancelled handler keeps its slot until it returns.
		e.slots.dismiss()
		run.runner.returned.Wait()
	}
	e.poller.partitionDone()
}

// keep renews the lease until it has ended or is lost.
func (l *lease) keep(ctx context.Context) {
	for sleep(ctx, l.length/3-time.Since(l.renewedAt)) {
		if !l.renew(ctx) {
			return
		}
	}
}

// renew cancels the partitions that are no longer leased, and reports whether any remains.
func (l *lease) renew(ctx context.Context) bool {
	ctx, cancel := context.WithDeadline(ctx, l.renewedAt.Add(l.length))
	defer cancel()
	// All requests are attempts of one call, so the broker rejects one that arrives late.
	via := persistentSender{resumingSender{renewalSender{l.engine.client, l.length}, new(attempts)}}
	for {
		l.renewedAt = time.Now()
		renewed, err := renewLease(ctx, via, l.runs[0].messages[0].LeaseID, l.engine.config.leaseSeconds)
		if err != nil && sleep(ctx, min(time.Second, l.length/10)) {
			continue // A refused token may be replaced before the lease expires.
		}
		for _, run := range l.runs {
			if err != nil || !renewed.covers(&run.messages[0].Delivery) {
				run.cancel(ErrLeaseLost)
			}
		}
		return err == nil && *renewed.Success
	}
}
