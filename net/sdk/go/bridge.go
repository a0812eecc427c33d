package queen

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"queen/internal/bridge"
	"queen/internal/identity"
	"queen/internal/strictjson"
)

func init() {
	bridge.StepOf = func(step any) bridge.Step { return inboxStep{step.(*Step)} }
	bridge.NewRecorder = func(ctx context.Context, anyTracer any, envelope *bridge.Envelope) any {
		tracer, _ := anyTracer.(Tracer)
		return recorder{(&Client{config: clientConfig{tracer: tracer}}).NewTx(ctx), envelope}
	}
}

// A recorder is a transaction that is never sent, and gives its message to the outbox.
type recorder struct {
	*Tx
	envelope *bridge.Envelope
}

func (r recorder) stageMessage(queue definition, m outgoing) (string, error) {
	if m.TraceID != "" {
		return "", errors.New("queen: the outbox takes no TraceID; put it in a header")
	}
	*r.envelope = bridge.Envelope{
		Queue: m.Queue, Partition: *m.Partition, TransactionID: m.TransactionID, Payload: string(m.Payload),
		Settings: queue.options, Headers: m.Headers, DelayMs: m.delayMs,
	}
	return "", nil
}

type inboxStep struct{ *Step }

func (s inboxStep) Context() context.Context { return s.from.ctx }
func (s inboxStep) CheckUsable() error       { return s.fail(nil) }

func (s inboxStep) Claim(name, businessKey string, undo bool) (identity.Claim, error) {
	claim, err := s.keys(name, businessKey, undo)
	m, work := s.message, claim.Work
	if businessKey != "" {
		work = claim.Message
	}
	if s.compensates && !undo {
		claim.ConsentKey = "consent#" + identity.Digest(claim.Message)
	} else if s.hasHook {
		claim.UndoKey = "undo#" + identity.Digest(m.ID, claim.Message)
		// Without an epoch, only the lease shows that the message has not completed since.
		// An outbox row that is published again has the same id at another offset.
		claim.EpochKey = "epoch#" + identity.Digest(m.ID, claim.Message, m.Timeline, cmp.Or(m.CursorEpoch, m.LeaseID), strconv.FormatInt(m.Offset, 10))
		claim.ConfirmLease = s.confirmLease
		if work != "" {
			claim.OwnerKey, claim.Owner = "owner#"+identity.Digest(work), `"`+identity.Digest(s.Key())+`"`
		}
	}
	if s.cause != nil {
		claim.Failure = describeError(s.cause)
	}
	claim.IsReplay = m.ReplayOf != Original{}
	claim.HasConsent = m.ReplayOf.InboxConflict && m.ReplayOf.Group == m.Group && claim.ConsentKey == ""
	claim.HasJobName, claim.FirstPush = s.hasJobName.Load(), m.CreatedAt
	if !m.ReplayOf.CreatedAt.IsZero() {
		claim.FirstPush = m.ReplayOf.CreatedAt
	} else if id := m.ReplayOf.MessageID; len(id) == 36 && err == nil {
		// A dead letter from before 0.11.0 has only the original's id. That starts with the time of the
		// push, but a delayed message entered its queue later.
		var millis int64
		millis, err = strconv.ParseInt(id[:8]+id[9:13], 16, 64)
		claim.FirstPush = time.UnixMilli(millis)
	}
	return claim, err
}

func (s inboxStep) confirmLease() error {
	if err := cmp.Or(s.renewLease(), context.Cause(s.Context())); err != nil {
		return s.fail(RetryAfter(time.Second, "the inbox could not confirm its lease: "+err.Error()))
	}
	return nil
}

func (s inboxStep) keys(name, businessKey string, undo bool) (identity.Claim, error) {
	if undo && !s.compensates {
		return identity.Claim{}, errors.New("queen: undo needs the step of a dead-letter hook")
	}
	m, suffix := s.message, "/"+name
	if s.compensates && !undo {
		// A replay skips the handler's SQL, so a hook that compensates must not apply again either.
		suffix = ":dead-letter" + suffix
	}
	if businessKey != "" {
		claim := identity.Claim{Message: escape(m.Group) + "=" + escape(businessKey) + suffix, IsUndo: undo}
		claim.AddTenant(cmp.Or(m.Tenant, "default"))
		return claim, nil
	}
	lineage := s.lineage()
	claim := identity.Claim{Message: s.Key() + suffix, Destination: m.Group + suffix, IsUndo: undo}
	if lineage.Family == "" {
		return claim, nil
	}
	var chosenID string
	if lineage.Origin == "" {
		chosenID = cmp.Or(m.ReplayOf.TransactionID, m.TransactionID)
	}
	content, err := identity.Content(m.Data, m.Headers, chosenID)
	claim.AddIdentity(lineage, content, func(text string) string { return m.Group + ":" + text + suffix })
	return claim, err
}

func (s inboxStep) CheckAtEnd(key string, check func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inboxChecks == nil {
		s.inboxChecks = map[string]func() error{}
	}
	s.inboxChecks[key] = check
}

func (s inboxStep) Begin(key string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isRerun := s.inboxFailures[key]; isRerun {
		return nil
	}
	for _, failure := range s.inboxFailures {
		if failure != nil {
			return failure
		}
	}
	if s.inboxFailures == nil {
		s.inboxFailures = map[string]error{}
	}
	s.inboxFailures[key] = nil
	return nil
}

func (s inboxStep) RecordFailure(key string, failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inboxFailures[key] = failure
}

func (s inboxStep) RecordRepeat(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inboxRetriedError = cmp.Or(s.inboxRetriedError, s.inboxFailures[key])
}

func (s inboxStep) RecordConflict(conflict error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inboxConflict == nil {
		s.inboxConflict = conflict
	}
}

func (s inboxStep) RecordUse(key, xid string) (previous string, used bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inboxUses == nil {
		s.inboxUses = map[string]string{}
	}
	previous, used = s.inboxUses[key]
	s.inboxUses[key] = xid
	return previous, used
}

func (s inboxStep) Frozen(code func() error) error {
	before, err := strictjson.Marshal(s.state)
	if err := s.update(func() error { s.inInbox = err == nil; return err }); err != nil {
		return err
	}
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.inInbox = false
	}()
	if err := code(); err != nil {
		return err
	}
	if after, err := strictjson.Marshal(s.state); err != nil || !bytes.Equal(before, after) {
		return s.fail(bridge.ErrStagedInInbox)
	}
	// If code has ignored that error, its SQL must not commit: the retry would skip it and succeed.
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}
