package identity

import (
	"cmp"
	"time"
)

// A Claim has the keys of one inbox transaction. Those that do not apply are empty.
type Claim struct {
	Message   string // the message's id, or a business key
	Work      string // the emitting step and the content
	Place     string // all that 0.10.0 recorded: the emitting step and the position, or a business key
	PlaceMark string // says that the content or the tenant of Place was recorded too
	StepMark  string // says that output of the emitting step was applied, for a message outside an output set
	Sets      []SetMarks
	HasTenant bool // Message is a business key with its tenant, and Place is that key in any tenant
	IsReplay  bool
	IsUndo    bool // the keys are the handler's, and the dead-letter hook reverses its SQL

	HasConsent bool      // an operator has replayed the dead letter of a conflict in this group
	FirstPush  time.Time // of the message, or of a replay's original
	IsOld      bool      // the rows of an earlier attempt may have expired
	HasJobName bool      // the handler has the name of a delayed job, which differs in each attempt
	// With UndoKey: says that this message applied the work since its group last moved back.
	EpochKey string
	// The row OwnerKey holds Owner while only this message has used the work. Empty without a dead-letter hook.
	OwnerKey, Owner string
	// The row that records an undo for this message. A replay has its own. Empty without a dead-letter hook.
	UndoKey string
	// In an undo: the text of the dead letter's error.
	Failure string
	// With UndoKey: returns an error, and fails the step, unless the step is still running under the message's lease.
	ConfirmLease func() error
	// The group and the transaction's name, which the marks store. Empty with a business key.
	Destination string
	// In a dead-letter hook: the row that an operator inserts to override a conflict.
	ConsentKey string

	// The message may be a repeated timeout or a new round of a loop.
	hasReturned bool
}

// SetMarks say that output of a step was applied, and that this output was of one set.
type SetMarks struct{ Step, Set string }

// AddIdentity adds the keys of a lineage. toKey adds the consumer group and the transaction's name.
func (c *Claim) AddIdentity(lineage Lineage, content string, toKey func(string) string) {
	c.hasReturned = hasReturned(lineage.trail, lineage.queue)
	path := lineage.path
	for i := 1; i < len(path); i += 2 {
		step := lineage.Family + "#" + path[i-1]
		c.Sets = append(c.Sets, SetMarks{toKey(step), toKey(step + "=" + path[i])})
	}
	step := lineage.Family + "#" + path[len(path)-1]
	if lineage.occurrence != "" && len(c.Sets) > 0 {
		step = lineage.Family + "#" + path[len(path)-3]
	} else {
		c.StepMark = toKey(step)
	}
	c.Work = toKey(step + "=" + Digest(content, cmp.Or(lineage.occurrence, "0")))
	if lineage.Origin != "" {
		c.Place, c.PlaceMark = toKey(lineage.Origin), toKey(lineage.Origin+"#")
	}
	if lineage.Origin == lineage.Family && len(c.Sets) > 0 {
		c.PlaceMark = toKey(lineage.Origin + "#0")
	}
}

// AddTenant scopes a business key. Rows from before 0.11.0 have the key without its tenant.
func (c *Claim) AddTenant(tenant string) {
	c.Place, c.PlaceMark, c.HasTenant = c.Message, "tenant##"+c.Message, true
	c.Message = "tenant#" + tenant + "#" + c.Message
}

// A Verdict says what the inbox does with a message.
type Verdict int

// The inbox applies New, Override and Undone, rejects Conflict, and skips the others.
const (
	New Verdict = iota
	Redelivery
	Repeat
	Unverified
	Conflict
	Override
	Undone
	Unapplied
	Shared
	Rewound
)

// Applies reports whether the transaction's function runs.
func (v Verdict) Applies() bool { return v == New || v == Override || v == Undone }

// IsSkipped reports whether the function has run earlier.
func (v Verdict) IsSkipped() bool { return v == Redelivery || v == Repeat || v == Unverified }

// Judge decides from the keys that existed before the transaction.
func (c *Claim) Judge(stored func(key string) bool) Verdict {
	conflict, hasKnownSet, hasChangedSet := Conflict, false, false
	if c.HasConsent {
		conflict = Override
	}
	for _, marks := range c.Sets {
		if stored(marks.Step) {
			hasKnownSet, hasChangedSet = true, hasChangedSet || !stored(marks.Set)
		}
	}
	mayBeNew := c.hasReturned && !c.IsUndo
	switch {
	case stored(c.Message):
		return Redelivery
	case stored(c.Work) && mayBeNew:
		return conflict
	case stored(c.Work):
		return Repeat
	case stored(c.StepMark) || hasChangedSet:
		return conflict
	case !stored(c.Place):
		return New
	case !stored(c.PlaceMark) && mayBeNew:
		return conflict
	case !stored(c.PlaceMark):
		return Unverified
	case c.HasTenant, hasKnownSet: // Within an unchanged set, another member may have had this position.
		return New
	}
	return conflict
}

// UndoneKeys returns the keys that an undo deletes, so that the work applies again, or nil if it is not applied.
func (c *Claim) UndoneKeys(stored func(key string) bool, hasOverridden bool) []string {
	if !c.Judge(stored).IsSkipped() {
		return nil
	}
	// If the message has overridden a conflict, the other keys describe another message.
	if hasOverridden {
		return []string{c.Message, c.Work}
	}
	// In an output set, the place mark may also list another member for inbox_lost.
	if c.StepMark == "" && !c.HasTenant {
		return []string{c.Message, c.Work, c.Place}
	}
	return []string{c.Message, c.Work, c.Place, c.PlaceMark, c.StepMark}
}
