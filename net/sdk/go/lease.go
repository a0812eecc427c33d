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
}

func startLease(e *engine, leased *batch, partitions [][]*rawMessage) {
	ctx, end := context.WithCancel(e.session.halted)
	l := &lease{engine: e, admission: e.slots.admission(), end: end}
	l.remaining.Store(int32(len(partitions)))
	for i, messages := range partitions {
		run := newPartitionRun(e, messages)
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
	go l.keep(ctx)
	for _, run := range l.runs {
		go l.admit(run)
	}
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

func (l *lease) keep(ctx context.Context) {
	e, id := l.engine, l.runs[0].messages[0].LeaseID
	length := time.Duration(e.config.leaseSeconds) * time.Second
	for renewedAt := time.Now(); sleep(ctx, length/3-time.Since(renewedAt)); {
		valid, cancel := context.WithDeadline(ctx, renewedAt.Add(length))
		renewed, sentAt, err := l.renew(valid, id, length)
		cancel()
		for _, run := range l.runs {
			if err != nil || !renewed.covers(&run.messages[0].Delivery) {
				run.cancel(ErrLeaseLost)
			}
		}
		if err != nil || !*renewed.Success {
			return
		}
		renewedAt = sentAt
	}
}

// renew also retries a refused token, which may be replaced before the lease expires.
func (l *lease) renew(ctx context.Context, id string, length time.Duration) (renewal, time.Time, error) {
	for {
		sentAt := time.Now()
		renewed, err := renewLease(ctx, renewalSender{l.engine.client, length}, id, l.engine.config.leaseSeconds, true)
		if err == nil || !sleep(ctx, min(time.Second, length/10)) {
			return renewed, sentAt, err
		}
	}
}
