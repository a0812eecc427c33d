package queen

import (
	"context"
	"sync"
	"time"
)

// suspectTime is how long a suspect runs before the process polls again, and the delay of a suspect
// that is handed back.
const suspectTime = time.Second

// A quarantine runs one suspect at a time. A suspect is a message whose earlier lease expired, so it
// may have crashed a process. A crash counts against the delivery limit of everything that the
// process has leased, so other suspects do not wait here: they are handed back, or not popped at all.
type quarantine struct {
	mu        sync.Mutex
	occupant  *isolation
	resumed   chan struct{} // non-nil while pops are paused
	handBacks int
	pops      map[*time.Time]bool // when each open pop was sent
}

// An isolation is one suspect's stay in the quarantine.
type isolation struct{ timer *time.Timer }

// A crash ends the whole process, so all its workers share one quarantine.
var suspects = quarantine{pops: map[*time.Time]bool{}}

// pause returns nil if pops may start, or else a channel that is closed when they may.
func (q *quarantine) pause() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.resumed
}

// trackPop returns the function to call once the pop's suspects have been offered to enter.
func (q *quarantine) trackPop() func() {
	sentAt := time.Now()
	q.update(func() { q.pops[&sentAt] = true })
	return func() { q.update(func() { delete(q.pops, &sentAt) }) }
}

// enter returns nil if another suspect is running. The caller then hands its own back, and calls handedBack.
func (q *quarantine) enter() *isolation {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.occupant != nil {
		q.handBacks++
		return nil
	}
	q.occupant, q.resumed = new(isolation), make(chan struct{})
	return q.occupant
}

func (q *quarantine) handedBack() { q.update(func() { q.handBacks-- }) }

// start waits until no other suspect is about to arrive or to be handed back.
func (q *quarantine) start(ctx context.Context, stay *isolation) {
	for !q.isQuiet() && sleep(ctx, 5*time.Millisecond) {
	}
	stay.timer = time.AfterFunc(suspectTime, func() { q.resume(stay, false) })
}

func (q *quarantine) leave(stay *isolation) {
	stay.timer.Stop()
	q.resume(stay, true)
}

func (q *quarantine) resume(stay *isolation, vacate bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.occupant != stay {
		return
	}
	if q.resumed != nil {
		close(q.resumed)
		q.resumed = nil
	}
	if vacate {
		q.occupant = nil
	}
}

func (q *quarantine) isQuiet() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for sentAt := range q.pops {
		if time.Since(*sentAt) < popTime {
			return false
		}
	}
	return q.handBacks == 0
}

func (q *quarantine) update(change func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change()
}

// An expiryHistory decides which messages are suspects. One expiry is usually a crash that the
// message did not cause, so it is a suspect only from the second.
type expiryHistory struct {
	mu   sync.Mutex
	last map[string]expiredDelivery // by partition
}

type expiredDelivery struct {
	attempt int
	offset  int64
}

// isSuspect must be called once for each delivery.
func (h *expiryHistory) isSuspect(message *Delivery, deliveryLimit int) bool {
	const maxPartitions = 10_000
	if !message.AfterExpiry {
		return false
	}
	if deliveryLimit <= 3 { // With so few deliveries, a harmless message cannot afford another crash.
		return deliveryLimit > 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	last := h.last[message.PartitionID]
	if h.last == nil || len(h.last) >= maxPartitions {
		h.last = map[string]expiredDelivery{}
	}
	h.last[message.PartitionID] = expiredDelivery{message.DeliveryAttempt, message.Offset}
	// The attempt also rises with each further message of the expired batch.
	followsAck := message.DeliveryAttempt == last.attempt+1 && message.Offset > last.offset
	return message.DeliveryAttempt > 2 && !followsAck
}
