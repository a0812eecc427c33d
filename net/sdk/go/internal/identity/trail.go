package identity

import (
	"slices"
	"strings"
)

const (
	returnMark    = "+"
	maxDelayMarks = 16
	maxVisitMarks = 8
)

// delayMark stands for a delayed message from a step on the queue source to the queue target.
func delayMark(source, target string) string { return shortDigest(source + "\x00" + target) }

// delayMarks returns what remains of a trail when a round of a loop starts.
func delayMarks(trail []string) []string {
	return slices.DeleteFunc(slices.Clone(trail), func(mark string) bool { return strings.HasPrefix(mark, "+") })
}

// hasReturned reports whether the chain has come back to one of its queues after a delay, here or earlier.
func hasReturned(trail []string, queue string) bool {
	if visit := slices.Index(trail, "+"+shortDigest(queue)); visit >= 0 {
		return len(delayMarks(trail[visit:])) > 0
	}
	return slices.Contains(trail, returnMark)
}

// extendTrail returns the trail of an output of a step on the queue.
func extendTrail(trail []string, queue string, output *Output) []string {
	var added []string
	if output.Delayed {
		added = []string{delayMark(queue, output.Queue)}
	}
	delays := delayMarks(trail)
	isFull := len(trail)-len(delays) >= maxVisitMarks
	// A full trail could miss a return, so it assumes one.
	if hasReturned(trail, queue) || output.Delayed && (isFull || len(delays) >= maxDelayMarks) {
		delays = append(delays, added...)
		return append([]string{returnMark}, delays[max(0, len(delays)-maxDelayMarks):]...)
	}
	if visit := "+" + shortDigest(queue); !isFull && !slices.Contains(trail, visit) {
		return slices.Concat(trail, []string{visit}, added)
	}
	return slices.Concat(trail, added)
}
