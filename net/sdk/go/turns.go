package queen

import (
	"slices"
	"sync"
)

// A turnTable lets the workers of one client take turns on contended keys, in order of arrival. A
// turn joins the queues of all its keys at once, so turns cannot wait for each other in a cycle.
type turnTable struct {
	mu     sync.Mutex
	queues map[keyID][]*turn
}

type turn struct {
	keys    []keyID
	blocked int // the queues in which it is not first
	granted chan struct{}
}

// isTaken reports whether some step has the turn on the key, or waits for it.
func (t *turnTable) isTaken(id keyID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.queues[id]) > 0
}

func (t *turnTable) request(keys []keyID) *turn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queues == nil {
		t.queues = map[keyID][]*turn{}
	}
	requested := &turn{keys: keys, granted: make(chan struct{})}
	for _, id := range keys {
		requested.blocked += min(1, len(t.queues[id]))
		t.queues[id] = append(t.queues[id], requested)
	}
	if requested.blocked == 0 {
		close(requested.granted)
	}
	return requested
}

// release ends the turn, or the wait for it.
func (t *turnTable) release(ended *turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ended.keys {
		position := slices.Index(t.queues[id], ended)
		queue := slices.Delete(t.queues[id], position, position+1)
		if t.queues[id] = queue; len(queue) == 0 {
			delete(t.queues, id)
		} else if position == 0 {
			if queue[0].blocked--; queue[0].blocked == 0 {
				close(queue[0].granted)
			}
		}
	}
}
