package queen

import (
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strconv"
)

// effects are the reads and writes of one or more steps.
type effects struct {
	pushes []outgoing
	// keys maps a key that was only read to nil. The writes are immutable.
	keys    map[keyID]*kvOp
	timers  map[timerID]timerOp
	guards  []*Lock
	targets []definition
}

func (e *effects) addRead(id keyID) {
	if e.keys == nil {
		e.keys = map[keyID]*kvOp{}
	}
	if _, known := e.keys[id]; !known {
		e.keys[id] = nil
	}
}

func (e *effects) addWrite(write kvOp) error {
	collapsed, err := collapseWrites(e.keys[write.keyID], write)
	if err == nil {
		e.addRead(write.keyID)
		e.keys[write.keyID] = &collapsed
	}
	return err
}

// addTimer lets the later operation win, but an ensure must not keep a run that the earlier one replaced.
func (e *effects) addTimer(timer timerOp) {
	earlier, known := e.timers[timer.timerID]
	if known && timer.Op == "ensure" && (earlier.Op != "ensure" || earlier.timerRule != timer.timerRule) {
		timer.Op = "schedule"
	}
	if e.timers == nil {
		e.timers = map[timerID]timerOp{}
	}
	e.timers[timer.timerID] = timer
}

func (e *effects) addGuard(lock *Lock) {
	if !slices.Contains(e.guards, lock) {
		e.guards = append(e.guards, lock)
	}
}

// absorb adds later, as if one step had staged both. After an error the receiver is unusable.
func (e *effects) absorb(later *effects) error {
	for id, write := range later.keys {
		if write == nil {
			e.addRead(id)
		} else if err := e.addWrite(*write); err != nil {
			return err
		}
	}
	for _, timer := range later.timers {
		e.addTimer(timer)
	}
	for _, lock := range later.guards {
		e.addGuard(lock)
	}
	e.pushes = append(e.pushes, later.pushes...)
	return nil
}

// reads keeps only the reads, because the decision to fail or skip a message depends on them too.
func (e *effects) reads() (reads effects) {
	for id := range e.keys {
		reads.addRead(id)
	}
	return reads
}

func (op *kvOp) bounded() bool { return op != nil && (op.Min != nil || op.Max != nil) }

// applyTo returns the value after the write, which may be nil. A nil value is an absent key.
func (op *kvOp) applyTo(value json.RawMessage) (json.RawMessage, error) {
	if op == nil {
		return value, nil
	}
	if op.Op != "incr" {
		return op.Value, nil
	}
	if value == nil {
		value = json.RawMessage("0")
	}
	current, err := strconv.ParseInt(string(value), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("queen: Incr of key %q, whose value is not an int64", op.keyID)
	}
	sum, err := op.addTo(current)
	if op.Min != nil && sum < *op.Min || op.Max != nil && sum > *op.Max {
		return nil, fmt.Errorf("queen: Incr of key %q: %w", op.keyID, conflictError("limit"))
	}
	return strconv.AppendInt(nil, sum, 10), err
}

func (op *kvOp) addTo(value int64) (int64, error) {
	sum := new(big.Int).Add(big.NewInt(value), big.NewInt(*op.Delta))
	if !sum.IsInt64() {
		return 0, fmt.Errorf("queen: Incr of key %q overflows int64", op.keyID)
	}
	return sum.Int64(), nil
}

// collapseWrites returns one write with the effect of both.
func collapseWrites(first *kvOp, second kvOp) (kvOp, error) {
	if first.bounded() {
		return kvOp{}, fmt.Errorf("queen: an Incr with bounds must be a step's last write to key %q", first.keyID)
	}
	if first == nil || second.Op != "incr" {
		return second, nil
	}
	if first.Op != "delete" {
		second.expiry = first.expiry // An increment keeps the lifetime of an existing key.
	}
	if first.Op == "incr" {
		delta, err := second.addTo(*first.Delta)
		second.Delta = &delta
		return second, err
	}
	value, err := second.applyTo(first.Value)
	return kvOp{Op: "put", keyID: second.keyID, expiry: second.expiry, Value: value}, err
}
