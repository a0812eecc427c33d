package queen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// releaseTimeout limits the release of something that also expires.
const releaseTimeout = 3 * time.Second

// A Lock is one tenure of a distributed lock, from its acquisition to its release or loss. It is
// renewed at a third of its TTL. Only [Step.Guard] and [Tx.Guard] ensure that a write happens
// during the tenure. A Lock is safe for concurrent use.
type Lock struct {
	client      *Client
	name, owner string
	ttlSeconds  int64
	grant       atomic.Pointer[lockGrant]
	tasks       atomic.Int32 // that Run is executing
	tenure      context.Context
	end         context.CancelCauseFunc

	// requests serializes renewals and the release, and protects the fields below.
	requests semaphore
	// A renewal changes the token, so one without a response must be repeated under its key.
	renewalKey    string
	attempts      attempts // of the acquisition, and then under renewalKey
	renewalSentAt time.Time
}

type lockGrant struct {
	opEcho
	Acquired, Renewed, Released bool
	Token                       int64
	Slot                        int
	Guard                       keyID
	validUntil                  time.Time
}

// A LockOption configures [Client.Lock] and [Client.TryLock].
type LockOption func(*lockConfig) error

type lockConfig struct{ permits int }

// Permits makes the lock a semaphore with this many holders.
func Permits(count int) LockOption {
	return func(c *lockConfig) error { c.permits = count; return checkPositive("Permits", count) }
}

// Lock waits until it has acquired the lock. The context limits only the wait.
func (c *Client) Lock(ctx context.Context, name string, ttl time.Duration, options ...LockOption) (*Lock, error) {
	for attempts := 1; ; attempts++ {
		lock, err := c.TryLock(ctx, name, ttl, options...)
		if !errors.Is(err, ErrLocked) {
			return lock, err
		}
		if !sleep(ctx, jitter(backoff{100 * time.Millisecond, time.Second, 1.5}.after(attempts))) {
			return nil, fmt.Errorf("%w: %w", contextError(ctx), err)
		}
	}
}

// TryLock acquires the lock, or returns [ErrLocked], also if it expired before the response arrived.
// After [ErrOutcomeUnknown], the client tries for a minute to release what it may have acquired. In
// a handler, pass [Outside].
func (c *Client) TryLock(ctx context.Context, name string, ttl time.Duration, options ...LockOption) (*Lock, error) {
	if checkOutsideHandler(ctx) != nil {
		return nil, errors.New("queen: a lock is not part of the handler's step; acquire it with queen.Outside(ctx)")
	}
	config := lockConfig{permits: 1}
	seconds, err := toUnits("the lock's TTL", ttl, time.Second)
	if err = cmp.Or(err, applyOptions(&config, options)); err != nil {
		return nil, err
	}
	open, done, err := c.locks.begin(context.Background())
	if err != nil {
		return nil, err
	}
	ctx, cancel := withEndOf(ctx, open)
	defer cancel()
	lock := &Lock{client: c, name: name, owner: processName() + ":" + newID(), ttlSeconds: seconds, requests: make(semaphore, 1)}
	lock.tenure, lock.end = context.WithCancelCause(context.Background())
	key := newID()
	err = lock.acquire(ctx, c, key, config.permits)
	go func() {
		defer done()
		if err == nil {
			lock.keep(open)
		} else if errors.Is(err, ErrOutcomeUnknown) {
			lock.abandon(open, key, config.permits)
		}
	}()
	if err != nil {
		return nil, err
	}
	if !lock.Held() {
		return nil, fmt.Errorf("%w, or may be: acquiring %q took longer than its TTL", ErrLocked, name)
	}
	return lock, nil
}

func (l *Lock) acquire(ctx context.Context, via sender, key string, permits int) error {
	sentAt := time.Now()
	grants, err := operate[lockGrant](ctx, resumingSender{via, &l.attempts}, "locks", key,
		parameters{"op": "acquire", "name": l.name, "ttlSeconds": l.ttlSeconds, "owner": l.owner, "limit": permits})
	if err != nil || !grants[0].Acquired {
		return cmp.Or(err, fmt.Errorf("%w: %q", ErrLocked, l.name))
	}
	l.hold(grants[0], sentAt)
	return nil
}

// abandon repeats an acquisition under its key, which returns the token that the release needs.
func (l *Lock) abandon(open context.Context, key string, permits int) {
	ctx, cancel := withGrace(open, releaseTimeout)
	defer cancel()
	defer time.AfterFunc(time.Minute, cancel).Stop()
	if l.acquire(ctx, persistentSender{l.client}, key, permits) == nil {
		l.releaseOrWarn(open)
	}
}

// Token returns the fencing token, which rises with every renewal and every holder.
func (l *Lock) Token() int64 { return l.grant.Load().Token }

// Slot returns which of a semaphore's permits this is.
func (l *Lock) Slot() int { return l.grant.Load().Slot }

// Held reports whether the tenure still lasts, by the local clock.
func (l *Lock) Held() bool {
	return l.tenure.Err() == nil && time.Now().Before(l.grant.Load().validUntil)
}

// Done returns a channel that is closed when the lock is lost or released.
func (l *Lock) Done() <-chan struct{} { return l.tenure.Done() }

// Run calls task and then releases the lock. If the lock is lost meanwhile, the task's context
// ends with the cause [ErrLockNotHeld]. [Client.Close] ends it with [ErrClosed] and waits for the
// task; after 25 seconds it leaves the lock to expire instead.
func (l *Lock) Run(ctx context.Context, task func(ctx context.Context) error) error {
	if err := l.checkHeld(); err != nil {
		return err
	}
	ctx, done, err := l.client.lockTasks.begin(ctx)
	if err != nil {
		return err
	}
	waiting, stopWaiting := withGrace(l.client.lockTasks.ctx, defaultGrace)
	defer stopWaiting()
	context.AfterFunc(waiting, done)
	defer l.releaseOrWarn(ctx)
	l.tasks.Add(1)
	defer l.tasks.Add(-1)
	ctx, cancel := withEndOf(ctx, l.tenure)
	defer cancel()
	return task(ctx)
}

// Renew extends the tenure now, or returns [ErrLockNotHeld].
func (l *Lock) Renew(ctx context.Context) error {
	if err := l.requests.acquire(ctx); err != nil {
		return err
	}
	defer l.requests.release()
	if err := l.checkHeld(); err != nil {
		return err
	}
	return l.renew(ctx)
}

func (l *Lock) renew(ctx context.Context) error {
	if l.renewalKey == "" {
		l.renewalKey, l.renewalSentAt, l.attempts = newID(), time.Now(), attempts{}
	}
	grants, err := operate[lockGrant](Outside(ctx), resumingSender{renewalSender{l.client, l.ttl()}, &l.attempts}, "locks", l.renewalKey, parameters{
		"op": "renew", "name": l.name, "ttlSeconds": l.ttlSeconds, "owner": l.owner, "token": l.Token(), "slot": l.Slot(),
	})
	if err != nil {
		return err
	}
	l.renewalKey = ""
	if !grants[0].Renewed {
		l.end(l.notHeld())
		return l.notHeld()
	}
	l.hold(grants[0], l.renewalSentAt)
	return nil
}

// Release ends the tenure, or returns [ErrLockNotHeld] if it had ended. After any other error the
// lock is no longer renewed, and expires. It outlasts the context by three seconds, so that a
// deferred call also works after a cancellation.
func (l *Lock) Release(ctx context.Context) error {
	if l.tenure.Err() != nil {
		return l.notHeld()
	}
	if step, inHandler := ctx.Value(stepKey{}).(*Step); inHandler && step.postponeRelease(l) {
		return nil
	}
	ctx, cancel := withGrace(ctx, releaseTimeout)
	defer cancel()
	l.end(l.notHeld())
	if err := l.requests.acquire(ctx); err != nil {
		return err
	}
	defer l.requests.release()
	if l.renewalKey != "" { // Only its response has the current token.
		if err := l.renew(ctx); err != nil {
			return err
		}
	}
	grants, err := operate[lockGrant](Outside(ctx), l.client, "locks", newID(),
		parameters{"op": "release", "name": l.name, "token": l.Token(), "slot": l.Slot()})
	if err == nil && !grants[0].Released {
		return l.notHeld()
	}
	return err
}

func (l *Lock) releaseOrWarn(ctx context.Context) {
	if err := l.Release(ctx); err != nil && !errors.Is(err, ErrLockNotHeld) {
		l.client.config.log.Warn("queen: could not release a lock", "lock", l.name, "error", err)
	}
}

// keep renews the lock until its tenure ends or the client closes.
func (l *Lock) keep(open context.Context) {
	ctx, cancel := withEndOf(open, l.tenure)
	defer cancel()
	for sleep(ctx, time.Until(l.grant.Load().validUntil)-l.ttl()/3*2) && l.Held() {
		valid, cancel := context.WithDeadline(ctx, l.grant.Load().validUntil)
		if err := l.Renew(valid); err != nil && ctx.Err() == nil {
			l.client.config.log.Warn("queen: could not renew a lock", "lock", l.name, "error", err)
			sleep(valid, min(time.Second, l.ttl()/10))
		}
		cancel()
	}
	if l.tasks.Load() > 0 {
		l.end(l.notHeld()) // A release would let a successor run beside the task.
	}
	l.releaseOrWarn(open)
}

func (l *Lock) ttl() time.Duration { return time.Duration(l.ttlSeconds) * time.Second }

func (l *Lock) hold(grant lockGrant, sentAt time.Time) {
	grant.validUntil = sentAt.Add(l.ttl())
	l.grant.Store(&grant)
}

func (l *Lock) notHeld() error { return fmt.Errorf("%w: %q", ErrLockNotHeld, l.name) }

func (l *Lock) checkHeld() error {
	if l == nil {
		return ErrLockNotHeld
	}
	if !l.Held() {
		return l.notHeld()
	}
	return nil
}

func (l *Lock) guard() kvOp {
	grant := l.grant.Load()
	return checkOp(grant.Guard, grant.Token)
}

// renewedSince reports whether a renewal has replaced the guard's token. It waits for one in
// flight, and repeats one whose response was lost.
func (l *Lock) renewedSince(ctx context.Context, guard kvOp) bool {
	if l.requests.acquire(ctx) != nil {
		return false
	}
	defer l.requests.release()
	if l.renewalKey != "" && l.Held() && l.renew(ctx) != nil {
		return false
	}
	return l.Held() && l.Token() != *guard.Expect
}

// A renewalSender times out early enough to try every node in the last two thirds of a lifetime.
type renewalSender struct {
	client   *Client
	lifetime time.Duration
}

func (s renewalSender) send(ctx context.Context, r *request) error {
	r.timeout = min(s.client.config.timeout, s.lifetime/5*3/time.Duration(len(s.client.nodes)))
	return s.client.send(ctx, r)
}
