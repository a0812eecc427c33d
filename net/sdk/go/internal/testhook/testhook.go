// Package testhook lets queentest observe workers and inject faults, without a public interface.
package testhook

import (
	"net/url"
	"sync"
	"sync/atomic"
)

// Brokers maps the URL of each test broker to its [*Hooks].
var Brokers sync.Map

// Hooks is shared by a test broker and all its clients.
type Hooks struct {
	// Workers has a [*Worker] key for each running worker.
	Workers                   sync.Map
	LostResponses, LostLeases Faults
}

// For returns the hooks of a test broker, or inactive ones for any other URL.
func For(address string) *Hooks {
	if hooks, found := Brokers.Load(address); found {
		return hooks.(*Hooks)
	}
	return new(Hooks)
}

// A Worker describes a running worker.
type Worker struct {
	Queue string
	// Subscription holds the pop parameters that select its messages.
	Subscription url.Values
	// Progress returns how many batches it has received, and whether it has nothing to do.
	Progress func() (batches int, idle bool)
}

// Faults counts the faults of one kind that are still to be injected.
type Faults struct{ atomic.Int32 }

// Take reports whether the caller must inject one.
func (f *Faults) Take() bool {
	for left := f.Load(); left > 0; left = f.Load() {
		if f.CompareAndSwap(left, left-1) {
			return true
		}
	}
	return false
}
