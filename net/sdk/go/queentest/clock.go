package queentest

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"time"

	"queen/internal/testhook"
)

// Settle returns when all workers are idle, and none has a message that is ready or leased. It also
// waits for the rows of [Broker.RelayOutbox].
func (b *Broker) Settle() {
	b.t.Helper()
	for deadline := time.Now().Add(b.config.settleTimeout); ; time.Sleep(pollInterval) {
		before, busy := b.progress()
		if busy == "" {
			busy = b.unpublished()
		}
		if busy == "" {
			busy = b.backlog()
		}
		if after, _ := b.progress(); busy == "" && after == before {
			return
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("queentest: the workers did not settle: %s", cmp.Or(busy, "messages keep arriving"))
		}
	}
}

// Advance moves the clock from one due time to the next and settles at each, so that no lease
// expires under a running handler.
func (b *Broker) Advance(duration time.Duration) {
	b.t.Helper()
	if duration != 0 && duration < time.Millisecond {
		b.t.Fatalf("queentest: Advance by %v; write a duration such as 30*time.Second", duration)
	}
	for b.Settle(); duration >= time.Millisecond; b.Settle() {
		now, next := b.moveClock(0)
		dueTimes := []time.Time{next}
		// The broker knows when a rate limit ends only while a pop waits, which may not have arrived yet.
		for _, worker := range b.workers() {
			for _, partition := range b.explain(worker) {
				if partition.rateLimited() {
					dueTimes = append(dueTimes, partition.Until)
				}
			}
		}
		step := duration
		for _, due := range slices.DeleteFunc(dueTimes, time.Time.IsZero) {
			step = min(step, max(time.Millisecond, due.Sub(now)))
		}
		b.moveClock(step)
		b.advanced += step
		duration -= step.Truncate(time.Millisecond)
	}
}

func (b *Broker) moveClock(step time.Duration) (now, next time.Time) {
	var clock struct {
		Now  time.Time
		Next struct{ At time.Time }
	}
	b.do("POST", "admin/clock", map[string]int64{"advanceMs": step.Milliseconds()}, &clock)
	return clock.Now, clock.Next.At
}

func (b *Broker) workers() (workers []*testhook.Worker) {
	for worker := range b.hooks.Workers.Range {
		workers = append(workers, worker.(*testhook.Worker))
	}
	return workers
}

// progress counts the workers' batches, and names a worker that is busy.
func (b *Broker) progress() (batches int, busy string) {
	for _, worker := range b.workers() {
		count, idle := worker.Progress()
		if batches += count; !idle {
			busy = fmt.Sprintf("a worker of queue %q is busy", worker.Queue)
		}
	}
	return batches, busy
}

// backlog names something that a worker is about to receive.
func (b *Broker) backlog() string {
	b.moveClock(0) // That fires the timers which are due now.
	for _, worker := range b.workers() {
		partitions := b.explain(worker)
		// A pop takes its tokens before its lease commits. In between, its partitions appear limited.
		if slices.ContainsFunc(partitions, pendingPartition.rateLimited) {
			var flow struct{ Leased int }
			group := url.PathEscape(worker.Subscription.Get("consumerGroup"))
			if b.do("GET", "consumer-groups/"+group+"/queues/"+url.PathEscape(worker.Queue)+"/flow", nil, &flow); flow.Leased > 0 {
				return fmt.Sprintf("queue %q has leased partitions", worker.Queue)
			}
			partitions = b.explain(worker)
		}
		for _, partition := range partitions {
			if slices.Contains([]string{"ready", "leased", "concurrency limit"}, partition.State) {
				return fmt.Sprintf("partition %q of queue %q is in state %q", partition.Partition, worker.Queue, partition.State)
			}
		}
	}
	return ""
}

type pendingPartition struct {
	Partition, State string
	Until            time.Time
}

func (p pendingPartition) rateLimited() bool { return p.State == "rate limit" }

func (b *Broker) explain(worker *testhook.Worker) []pendingPartition {
	var response struct{ Partitions []pendingPartition }
	b.do("GET", "pop/queue/"+url.PathEscape(worker.Queue)+"?explain=true&"+worker.Subscription.Encode(), nil, &response)
	return response.Partitions
}
