package queen

import (
	"bytes"
	"context"
	"errors"

	"queen/internal/bridge"
	"queen/internal/strictjson"
)

func init() {
	bridge.StepOf = func(step any) bridge.Step { return inboxStep{step.(*Step)} }
	bridge.EnvelopeOf = func(ctx context.Context, anyTracer, options any) (bridge.Envelope, error) {
		tracer, _ := anyTracer.(Tracer)
		message := outgoing{Partition: pointer(defaultPartition)}
		err := applyOptions(&message, options.([]MessageOption))
		if message.TraceID != "" {
			err = errors.New("queen: the outbox takes no TraceID; put it in a header")
		}
		return bridge.Envelope{
			Partition: *message.Partition, TransactionID: message.TransactionID,
			Headers: withTrace(ctx, tracer, message.Headers), DelayMs: message.delayMs,
		}, err
	}
}

type inboxStep struct{ *Step }

func (s inboxStep) Context() context.Context { return s.from.ctx }
func (s inboxStep) CheckUsable() error       { return s.fail(nil) }

// Keys returns two keys for a message with an identity, because SDKs before 0.10.0 know only the first.
func (s inboxStep) Keys(name, businessKey string) []string {
	suffix := "/" + name
	if s.compensates {
		suffix = ":dead-letter" + suffix
	}
	if businessKey != "" {
		return []string{escape(s.message.Group) + "=" + escape(businessKey) + suffix}
	}
	if stable := s.stableKey(); stable != s.Key() {
		return []string{s.Key() + suffix, stable + suffix}
	}
	return []string{s.Key() + suffix}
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
