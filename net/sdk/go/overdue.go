package queen

import (
	"context"
	"sync"
	"time"
)

const (
	// returnTime is how long a handler that obeys its context may take to return after its timeout.
	returnTime = 100 * time.Millisecond
	// overdueDelay is the delay of a message that is handed back because of an overdue call.
	overdueDelay = time.Second
)

// A partitionKey names a consumer group's partition among all clients of the process.
type partitionKey struct{ urls, tenant, queue, group, partitionID string }

// An overdueTable has the handlers and hooks that have timed out. Until it returns, such a call may
// be changing another system, so the process must start nothing else of its partition.
type overdueTable struct {
	mu    sync.Mutex
	calls map[<-chan struct{}]partitionKey // by the channel that is closed at the return
}

var overdue = overdueTable{calls: map[<-chan struct{}]partitionKey{}}

func (e *engine) partitionKey(message *rawMessage) partitionKey {
	return partitionKey{e.client.urls, message.Tenant, e.config.queue.name, e.config.subscription.Group, message.PartitionID}
}

func (t *overdueTable) add(partition partitionKey, returned <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.calls[returned] = partition
}

// find returns the channel of a call that is running, or nil. It forgets those that have returned.
func (t *overdueTable) find(partition partitionKey) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	for returned, key := range t.calls {
		select {
		case <-returned:
			delete(t.calls, returned)
		default:
			if key == partition {
				return returned
			}
		}
	}
	return nil
}

// blocks reports whether the partition has an overdue call that does not return promptly.
func (t *overdueTable) blocks(ctx context.Context, partition partitionKey) bool {
	for returned := t.find(partition); returned != nil; returned = t.find(partition) {
		select {
		case <-returned:
		case <-time.After(returnTime):
			return true
		case <-ctx.Done():
			return true
		}
	}
	return false
}
