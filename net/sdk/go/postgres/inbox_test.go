package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"queen"
	"queen/internal/identity"
)

func TestOnlyAnOutageMakesTheDatabaseUnavailable(t *testing.T) {
	for _, c := range []struct {
		work, commit error
		want         string
	}{
		{nil, nil, "false COMMIT 1"}, {nil, errors.New("EOF"), "true COMMIT 0"}, {nil, sqlState("23505"), "false COMMIT 1"},
		{errors.New("own"), nil, "false ROLLBACK 1"}, {sqlState("25P03"), nil, "true ROLLBACK 0"},
		{newError("inbox_own", "%w", sqlState("57P01")), nil, "false ROLLBACK 1"},
	} {
		fake, db := newFake(t)
		fake.commitErr = c.commit
		err := pool{db, time.Hour}.run(t.Context(), sql.LevelDefault, func(*sql.Tx) error { return c.work })
		expect(t, fmt.Sprintln(hasCode(err, "database_unavailable"), strings.Split(fake.log, "\n")[1], db.Stats().Idle), c.want)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	expect(t, []bool{pool{nil, time.Hour}.timeout(ctx) <= 30*time.Minute, pool{nil, time.Second}.timeout(ctx) == time.Second}, "[true true]")
	cancel()
	_, db := newFake(t)
	err := pool{db, time.Hour}.run(ctx, sql.LevelDefault, nil)
	expect(t, []bool{errors.Is(err, context.Canceled), hasCode(err, "")}, "[true false]")
}

func TestTheInboxBacksOffAndPrunesOncePerInterval(t *testing.T) {
	_, inbox := newFakeInbox(t, InboxOptions{})
	inbox.outageStart = time.Now().Add(-time.Hour)
	delay, _ := queen.AsRetryAfter(inbox.retryLater(unavailable(sql.ErrConnDone)))
	expect(t, []bool{delay >= 24*time.Second, delay <= 30*time.Second}, "[true true]")
	expect(t, []bool{inbox.recordSuccess(), inbox.outageStart.IsZero(), inbox.nextPrune.IsZero()}, "[true true false]")
	inbox.nextPrune = time.Now().Add(time.Hour)
	expect(t, inbox.recordSuccess(), "false")
	inbox.pruneSoon()
	expect(t, inbox.recordSuccess(), "true")
	delay, _ = queen.AsRetryAfter(inbox.retryLater(unavailable(sql.ErrConnDone)))
	expect(t, delay >= time.Second, "true")
	expect(t, inbox.checkCommitted(t.Context(), "1", &use{}), "<nil>")
}

func TestTheLargestValidOptionsAreAccepted(t *testing.T) {
	text := strings.Repeat
	expect(t, []error{
		Name(text("n", 200))(new(use)), Key(text("k", 255))(new(use)), Isolation(sql.LevelRepeatableRead)(new(use)),
		errorOf(NewInbox(new(sql.DB), InboxOptions{Schema: text("s", 63), Keep: time.Millisecond, IdleTimeout: (1<<31 - 1) * time.Millisecond})),
	}, "[<nil> <nil> <nil> <nil>]")
	expect(t, errorOf(newSchema("a\x00", "")), "1 to 63")
	expect(t, errorOf(newUse(nil, nil, nil)), "needs the handler's step")
}

func TestTheInboxDiagnosesTheStateOfItsClaim(t *testing.T) {
	for state, code := range map[sqlState]string{"55P03": "database_unavailable", "57014": "database_unavailable", "42703": "schema_missing", "42883": "schema_missing"} {
		fake, inbox := newFakeInbox(t, InboxOptions{})
		fake.queryErr = state
		expect(t, errorOf(inbox.table.claim(t.Context(), inbox.pool.db, "1", []string{"k"}, nil)), code)
	}
	fake, inbox := newFakeInbox(t, InboxOptions{})
	fake.rows["k"] = ""
	expect(t, errorOf(inbox.table.claim(t.Context(), inbox.pool.db, "1", []string{"k"}, nil)), "inbox_ended_early")
	expect(t, errorOf(inbox.table.claim(t.Context(), inbox.pool.db, "1", nil, nil)), "inbox_no_transaction")
	fake.queryErr = sql.ErrTxDone
	expect(t, inbox.table.store(t.Context(), inbox.pool.db, "1", []string{"k"}, nil, nil, "", true), "inbox_ended_early")
}

func TestLostWorkIsAConflictUntilAnOperatorConsents(t *testing.T) {
	fake, inbox := newFakeInbox(t, InboxOptions{})
	ctx, db := t.Context(), inbox.pool.db
	fake.lostWork = true
	inbox.table.hasLostTable.Store(true)
	for _, c := range []struct {
		claim         identity.Claim
		verdict, want identity.Verdict
	}{
		{identity.Claim{}, identity.New, identity.New}, {identity.Claim{Destination: "d"}, identity.New, identity.Conflict},
		{identity.Claim{Destination: "d", HasConsent: true}, identity.New, identity.New},
		{identity.Claim{Destination: "d"}, identity.Override, identity.Override},
		{identity.Claim{Destination: "d", Message: "m", PlaceMark: "p", StepMark: "s"}, identity.Repeat, identity.Repeat},
	} {
		expect(t, fmt.Sprint(inbox.table.compareWithLost(ctx, db, c.claim, c.verdict)), fmt.Sprint(c.want, nil))
	}
	expect(t, fake.log, "SELECT 1 p|s|m")
	fake.rows["step"] = "1"
	claim := identity.Claim{Message: "m", Work: "w", StepMark: "step", OwnerKey: "owner", Owner: `"o"`, EpochKey: "epoch", Destination: "d"}
	apply := func() ([]byte, error) { return []byte("5"), nil }
	_, _, err := inbox.table.once(ctx, db, "1", claim, apply)
	expect(t, []any{hasCode(err, "inbox_conflict"), fake.rows}, "[true map[step:1]]")
	claim.HasConsent = true
	_, _, err = inbox.table.once(ctx, db, "1", claim, apply)
	expect(t, []any{err, fake.rows}, `[<nil> map[epoch:null m:5 override#w:"queen-output d" owner:["o"] step:1 w:5]]`)
	claim.IsUndo, claim.ConfirmLease = true, func() error { return nil }
	_, _, err = inbox.table.once(ctx, db, "1", claim, apply)
	expect(t, []any{err, fake.rows}, "[<nil> map[epoch:null step:1]]")
	sets := []identity.SetMarks{{Step: "known", Set: "old"}, {Step: "new", Set: "opened"}}
	expect(t, inbox.table.prolong(ctx, db, "1", sets, func(key string) bool { return key == "known" }), "<nil>")
	expect(t, fake.log, ` ["opened"]|1`)
}
