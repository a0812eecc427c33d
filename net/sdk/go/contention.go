package queen

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"
)

const (
	claimNamespace = "queen-claims"
	// conflictsBeforeClaim counts the conflicts of one message after which it claims its keys.
	conflictsBeforeClaim = 2
	minClaimTime         = 5 * time.Second
)

// claimID names the expiring row that reserves a contended key for one step, in every SDK. Each
// commit checks that the keys it writes are unclaimed. Claims only ensure progress; versions ensure
// correctness. Long keys with a common prefix share a claim.
func claimID(id keyID) keyID { return keyID{claimNamespace, truncate(id.String(), maxKeyBytes)} }

// contention tracks the keys on which one partition has lost, and its exclusive access to them.
// Access is taken for all keys at once before a handler starts, and given up after its commit or
// before it waits for a full queue, so it cannot deadlock.
type contention struct {
	session *session

	wanted     []keyID
	conflicts  int
	longestRun time.Duration
	turn       *turn
	claims     map[keyID]int64 // versions of the rows held
}

func (c *contention) checksClaim(id keyID) bool {
	return id.Namespace != markerNamespace && (c.claims == nil || c.claims[claimID(id)] == 0)
}

func (c *contention) takenByOther(id keyID) bool {
	return c.session.client.turns.isTaken(id) && (c.turn == nil || !slices.Contains(c.turn.keys, id))
}

func (c *contention) recordConflict(lost conflict) {
	if lost.id.Namespace == markerNamespace {
		return
	}
	if c.conflicts++; lost.claimed {
		c.conflicts = max(c.conflicts, conflictsBeforeClaim) // Only a claim can wait for a claim.
	}
	if !slices.Contains(c.wanted, lost.id) {
		c.wanted = append(c.wanted[max(0, len(c.wanted)+1-maxKVOperations):], lost.id)
	}
}

// recordCommit keeps the keys that were used, since the next message probably needs them too.
func (c *contention) recordCommit(plan *commitPlan) {
	c.conflicts, c.longestRun = 0, 0
	c.wanted = slices.DeleteFunc(c.wanted, func(id keyID) bool {
		return !slices.ContainsFunc(plan.body.KV, func(op kvOp) bool { return op.keyID == id })
	})
}

// acquire also returns when the context ends. Release must follow either way.
func (c *contention) acquire(ctx context.Context) {
	// Losing despite a claim means that the other writer is not a worker.
	if losses := c.conflicts - conflictsBeforeClaim; losses > 0 {
		sleep(ctx, jitter(backoff{5 * time.Millisecond, time.Second, 2}.after(losses)))
	}
	c.turn = c.session.client.turns.request(slices.Clone(c.wanted))
	select {
	case <-c.turn.granted:
		if c.conflicts >= conflictsBeforeClaim {
			c.claim(ctx)
		}
	case <-ctx.Done():
	}
}

func (c *contention) claim(ctx context.Context) {
	// A claim is not renewed. A handler that outlasts it gets a longer one next time.
	lifetime := expiry{TTLSeconds: roundUp(max(minClaimTime, 3*c.longestRun), time.Second)}
	var puts []kvOp
	for _, id := range c.wanted {
		if !slices.ContainsFunc(puts, func(put kvOp) bool { return put.keyID == claimID(id) }) {
			puts = append(puts, kvOp{Op: "putIfAbsent", keyID: claimID(id), expiry: lifetime, Value: json.RawMessage("true"), Required: true})
		}
	}
	for attempts := 1; ; attempts++ {
		rows, err := operate[writeResult](ctx, c.session, "kv", newID(), puts...)
		switch {
		case err == nil:
			c.claims = map[keyID]int64{}
			for i, row := range rows {
				c.claims[puts[i].keyID] = row.Version
			}
		case errors.Is(err, ErrConflict):
			sleep(ctx, jitter(backoff{5 * time.Millisecond, 100 * time.Millisecond, 2}.after(attempts)))
			continue
		case ctx.Err() == nil:
			c.session.client.warnOnce("could not claim a key", "error", err)
		}
		return
	}
}

func (c *contention) release() {
	client := c.session.client
	if c.claims != nil {
		var deletes []kvOp
		for id, version := range c.claims {
			deletes = append(deletes, kvOp{Op: "delete", keyID: id, Expect: &version})
		}
		ctx, cancel := context.WithTimeout(c.session.halted, releaseTimeout)
		defer cancel()
		if _, err := operate[writeResult](ctx, c.session, "kv", newID(), deletes...); err != nil {
			client.config.log.Debug("queen: could not release a claim, which will expire", "error", err)
		}
	}
	if c.turn != nil {
		client.turns.release(c.turn)
	}
	c.claims, c.turn = nil, nil
}
