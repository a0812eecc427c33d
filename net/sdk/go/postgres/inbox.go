package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"queen"
	"queen/internal/identity"
)

const (
	pruneInterval = time.Minute
	pruneRows     = 1000
)

// InboxOptions configures [NewInbox]. A zero field has its default.
type InboxOptions struct {
	// Schema is "queen" by default.
	Schema string
	// Keep is how long a message is remembered, by default seven days. The longest of a schema's
	// inboxes applies.
	Keep time.Duration
	// IdleTimeout is how long the server waits for a transaction's next statement, by default 30 seconds.
	IdleTimeout time.Duration
	// ConnectTimeout is how long a transaction waits for a working connection, by default 10 seconds.
	// It waits at most half of the time that its context has left. It also limits the check of
	// the commit after [Once].
	ConnectTimeout time.Duration
	Logger         *slog.Logger
}

// An Inbox remembers which messages have been applied to a database. It is safe for concurrent use.
type Inbox struct {
	pool    pool
	table   inboxTable
	log     *slog.Logger
	skipped atomic.Int64
	// The last minute since 1970 in which an old message was reported.
	warnedMinute           atomic.Int64
	hasReportedExpiredKeys atomic.Bool

	mu                     sync.Mutex
	outageStart, nextPrune time.Time

	// The id of the application's transaction that pruned last, until it is known to have ended.
	unconfirmedPrune atomic.Pointer[string]
	// Separate from an outage, because a successful transaction precedes each commit check.
	checkFailureStart time.Time
}

// NewInbox returns the inbox of a database. It runs no statement; see [Inbox.Check].
func NewInbox(db *sql.DB, options InboxOptions) (*Inbox, error) {
	for name, value := range map[string]time.Duration{
		"Keep": options.Keep, "IdleTimeout": options.IdleTimeout, "ConnectTimeout": options.ConnectTimeout,
	} {
		if value != 0 && value < time.Millisecond {
			return nil, fmt.Errorf("InboxOptions.%s is %v, but must be at least 1ms; write a duration such as 30*time.Second", name, value)
		}
	}
	tables, err := newSchema(cmp.Or(options.Schema, "queen"), "and SELECT, INSERT, UPDATE and DELETE on inbox (SELECT and DELETE on any inbox_lost); "+
		"if the inbox's function changes the role, restore it before the function returns")
	switch {
	case err != nil:
		return nil, err
	case db == nil:
		return nil, errors.New("the inbox's database is nil")
	case options.IdleTimeout.Milliseconds() > math.MaxInt32:
		return nil, errors.New("InboxOptions.IdleTimeout must be at most 24 days")
	}
	return &Inbox{
		pool:  pool{db, cmp.Or(options.ConnectTimeout, 10*time.Second)},
		table: inboxTable{tables, cmp.Or(options.Keep, 7*24*time.Hour), cmp.Or(options.IdleTimeout, 30*time.Second), new(atomic.Bool)},
		log:   cmp.Or(options.Logger, slog.Default()),
	}, nil
}

// Check returns an [*Error] unless the inbox can work. It changes nothing; call it at start.
func (in *Inbox) Check(ctx context.Context) error {
	passed := errors.New("roll back")
	err := in.run(ctx, sql.LevelReadCommitted, func(tx *sql.Tx, xid string) error {
		_, _, err := in.table.once(ctx, tx, xid, identity.Claim{Message: "check " + xid}, func() ([]byte, error) { return []byte("null"), nil })
		if err == nil {
			_, _, err = in.table.prune(ctx, tx, 0)
		}
		return cmp.Or(err, passed)
	})
	if err == passed {
		return nil
	}
	return err
}

// Skipped returns how many messages the inbox has skipped because their identity showed them to be repeats.
func (in *Inbox) Skipped() int64 { return in.skipped.Load() }

var reports = map[identity.Verdict]string{
	identity.Repeat:     "skipped a repeat: it has applied the same content from the same step; if no restore, seek or failover explains it, check that each tenant has its own inbox schema, and that no producer pushes new work under the generated id of another message",
	identity.Unverified: "skipped a repeat: it has applied this position of the same step, with unknown content",
	identity.Override:   "applied a replayed dead letter, although it has applied other content from the same step",
	identity.Unapplied:  "undid nothing, because it has not applied the transaction with this name and key",
	identity.Shared:     "undid nothing, because another message has applied or used the transaction with this name and key",
	identity.Rewound:    "undid nothing, because the message may have completed earlier: the SQL was applied before a seek, a restore, a replay or the group's deletion, or without a record of the cursor's epoch; check the dead letter, whose SQL stays applied",
	identity.Redelivery: "skipped the SQL of a replayed dead letter, because an earlier attempt has committed it",
}

func (in *Inbox) report(claim identity.Claim, verdict identity.Verdict) {
	if minute := time.Now().Unix() / 60; claim.IsOld && verdict == identity.New && (claim.IsReplay || in.warnedMinute.Swap(minute) != minute) {
		in.log.Warn("queen: the inbox applied a message that is older than keep; if it was delivered before, its SQL may have applied twice",
			"key", claim.Message)
	}
	if claim.HasJobName && verdict.IsSkipped() {
		in.log.Warn("queen: the inbox skipped SQL after a delayed push, whose job has a new name in each attempt; "+
			"if that SQL stored the name, it cannot cancel the job, so push the job through the outbox instead", "key", claim.Message)
	}
	if claim.HasTenant && verdict == identity.Unverified {
		in.log.Warn("queen: the inbox skipped a business key that was applied without a record of its tenant, by an older SDK or broker; "+
			"if tenants share this inbox, check that it was not another tenant's", "key", claim.Message)
		return
	}
	if verdict == identity.Repeat || verdict == identity.Unverified {
		in.skipped.Add(1)
	}
	if reports[verdict] != "" && (verdict != identity.Redelivery || claim.IsReplay) {
		in.log.Warn("queen: the inbox "+reports[verdict], "key", claim.Message, "repeats", in.Skipped())
	}
}

// checkCommitted fails unless a transaction of the application has committed.
// The inbox's row also reveals the rollback of a savepoint.
func (in *Inbox) checkCommitted(ctx context.Context, xid string, u *use) error {
	if !u.hasWritten {
		return nil // Another transaction has committed the work.
	}
	ctx, cancel := context.WithTimeout(ctx, in.pool.timeout(ctx))
	defer cancel()
	committed, err := in.table.hasCommitted(ctx, in.pool.db, xid, u.claim, u.verdict)
	in.mu.Lock()
	defer in.mu.Unlock()
	if err != nil {
		return in.backOff(&in.checkFailureStart, unavailable(fmt.Errorf(
			"checking the commit, which needs a free connection, so enlarge the pool if it is full: %w", err)))
	}
	in.checkFailureStart = time.Time{}
	if !committed {
		return newError("inbox_not_committed", "the handler returned nil, but the transaction of postgres.Once has not committed; commit it first")
	}
	return nil
}

func (in *Inbox) run(ctx context.Context, isolation sql.IsolationLevel, work func(tx *sql.Tx, xid string) error) error {
	return in.pool.run(ctx, isolation, func(tx *sql.Tx) error {
		xid, err := in.table.prepare(ctx, tx)
		if err != nil {
			return err
		}
		return work(tx, xid)
	})
}

// delayed wraps a RetryAfter and its cause.
type delayed struct {
	error
	cause error
}

func (e delayed) Unwrap() []error { return []error{e.error, e.cause} }

// retryLater turns a fault of the database into a wait as long as it has lasted, which doubles the delay.
func (in *Inbox) retryLater(err error) error {
	if !hasCode(err, "database_") {
		return err
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.backOff(&in.outageStart, err)
}

// backOff needs in.mu, which guards the start of the failure.
func (in *Inbox) backOff(start *time.Time, err error) error {
	if start.IsZero() {
		*start = time.Now()
		in.log.Warn("queen: the inbox is waiting for its database", "error", err)
	}
	delay := min(30*time.Second, time.Since(*start))
	delay = max(time.Second, delay-rand.N(delay/5+1)).Round(time.Millisecond)
	return delayed{queen.RetryAfter(delay, err.Error()), err}
}

// recordSuccess ends an outage, and reports whether the caller must prune.
func (in *Inbox) recordSuccess() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.outageStart = time.Time{}
	if time.Now().Before(in.nextPrune) {
		return false
	}
	in.nextPrune = time.Now().Add(pruneInterval)
	return true
}

// prune deletes one batch of expired rows. After a full batch, the next is due at once.
func (in *Inbox) prune(ctx context.Context, tx Querier) error {
	deleted, hasBusinessKeys, err := in.table.prune(ctx, tx, pruneRows)
	// It warns only once, because keys expire continually. No later call can tell that its key has expired.
	if hasBusinessKeys && !in.hasReportedExpiredKeys.Swap(true) {
		in.log.Warn("queen: the inbox has deleted business keys that are older than keep; if one of their events arrives again, " +
			"its SQL applies again, so keep must cover the longest time between duplicates")
	}
	if deleted == pruneRows {
		in.pruneSoon()
	}
	return err
}

// checkLastPrune makes a prune due if the last one has rolled back. That loses the record of keep,
// without which other inboxes delete rows too early.
func (in *Inbox) checkLastPrune(ctx context.Context, tx Querier, xid string) error {
	pruned := in.unconfirmedPrune.Load()
	// After a failover, the server may not have assigned a higher id. Ids are decimal numbers.
	if pruned == nil || cmp.Or(cmp.Compare(len(*pruned), len(xid)), cmp.Compare(*pruned, xid)) >= 0 {
		return nil
	}
	status, err := in.table.status(ctx, tx, *pruned)
	if err == nil && status != "in progress" && in.unconfirmedPrune.CompareAndSwap(pruned, nil) && status != "committed" {
		in.pruneSoon()
	}
	return err
}

func (in *Inbox) pruneSoon() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.nextPrune = time.Time{}
}
