package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"queen"
	"queen/internal/identity"
	"queen/queentest"
)

type sqlState string

func (s sqlState) Error() string    { return string(s) }
func (s sqlState) SQLState() string { return string(s) }

// A fakeDatabase is a driver with one connection. It records each statement, and imitates the
// inbox's table. Real SQL runs in tests/postgres/sdk.
type fakeDatabase struct {
	driver.Connector
	driver.Conn
	log                  string
	version, xid         int64
	autocommit, lostWork bool
	queryErr, commitErr  error
	rows, saved          map[string]string
}

func newFake(t *testing.T) (*fakeDatabase, *sql.DB) {
	fake := &fakeDatabase{version: 1, rows: map[string]string{}}
	db := sql.OpenDB(fake)
	t.Cleanup(func() { db.Close() })
	return fake, db
}

func (f *fakeDatabase) Connect(context.Context) (driver.Conn, error) { return f, nil }
func (f *fakeDatabase) Close() error                                 { return nil }
func (f *fakeDatabase) Commit() error                                { f.log += "COMMIT\n"; return f.commitErr }
func (f *fakeDatabase) Rollback() error                              { f.log += "ROLLBACK\n"; f.rows = f.saved; return nil }

func (f *fakeDatabase) BeginTx(_ context.Context, options driver.TxOptions) (driver.Tx, error) {
	f.log += fmt.Sprintln("BEGIN", sql.IsolationLevel(options.Isolation))
	f.xid, f.saved = f.xid+1, maps.Clone(f.rows)
	return f, nil
}

func (f *fakeDatabase) QueryContext(_ context.Context, query string, named []driver.NamedValue) (driver.Rows, error) {
	var arguments, keys []string
	for _, argument := range named {
		arguments = append(arguments, argument.Value.(string))
	}
	f.log += fmt.Sprintln(query, strings.Join(arguments, "|"))
	if len(arguments) > 0 {
		json.Unmarshal([]byte(arguments[0]), &keys)
	}
	has := func(text string) bool { return strings.Contains(query, text) }
	switch {
	case f.queryErr != nil:
		return nil, f.queryErr
	case has("pg_is_in_recovery"):
		return &oneRow{fmt.Sprint(f.xid), f.lostWork, nil, nil, f.version}, nil
	case has(".meta") && f.autocommit:
		return &oneRow{nil, f.version}, nil
	case has(".meta"):
		return &oneRow{"uid", f.version}, nil
	case query == selectTicket:
		return &oneRow{fmt.Sprint(f.xid)}, nil
	case has("excluded.result"):
		results, _ := strconv.Atoi(arguments[3])
		for i, key := range keys {
			if f.rows[key] = arguments[4]; i < results {
				f.rows[key] = arguments[2]
			}
		}
	case has("WITH changed"):
		changed := []changedRow{}
		for _, key := range keys {
			result, found := f.rows[key]
			if has("nullif(inbox.result") && (!found || result == "null") {
				result = arguments[2]
			}
			if has("DELETE FROM") {
				delete(f.rows, key)
			} else if has("DO NOTHING") {
				if !found {
					f.rows[key], changed = "null", append(changed, changedRow{key, "null", true})
				}
			} else if has("INSERT INTO") {
				f.rows[key], changed = result, append(changed, changedRow{key, result, !found})
			}
		}
		text, err := json.Marshal(changed)
		return &oneRow{string(text)}, err
	case has("OR NOT EXISTS"):
		return &oneRow{f.rows[arguments[2]] != ""}, nil
	case has("FROM deleted"):
		return &oneRow{int64(0), false}, nil
	case has("WHERE destination"):
		return &oneRow{f.lostWork}, nil
	}
	return &oneRow{int64(0)}, nil
}

type oneRow []driver.Value

func (r *oneRow) Columns() []string { return make([]string, len(*r)) }
func (r *oneRow) Close() error      { return nil }

func (r *oneRow) Next(columns []driver.Value) error {
	if *r == nil {
		return io.EOF
	}
	copy(columns, *r)
	*r = nil
	return nil
}

func expect(t *testing.T, value any, parts ...string) {
	t.Helper()
	text := fmt.Sprint(value)
	if diagnosed := new(Error); errors.As(asError(value), &diagnosed) {
		text = diagnosed.Code + ": " + text
	}
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q lacks %q", text, part)
		}
	}
}

func asError(value any) error { err, _ := value.(error); return err }

func errorOf[T any](_ T, err error) error { return err }

type fixedTracer struct{ queen.Tracer }

func (fixedTracer) Inject(_ context.Context, headers map[string]string) { headers["traceparent"] = "p" }

func TestTheOutboxPassesEveryOptionToItsStatement(t *testing.T) {
	fake, db := newFake(t)
	ctx, queue, workflow := t.Context(), queen.DefineQueue[int]("q", queen.RetryLimit(2)), queen.DefineWorkflow[int, int]("w")
	plain := Outbox{Tx: db}
	expect(t, fmt.Sprint(Push(ctx, Outbox{Strict(db), `a"b`, true, fixedTracer{}}, queue, 5, queen.Partition("p"), queen.TransactionID("id"))), "uid<nil>")
	Push(ctx, plain, queue, 6, queen.Delay(time.Second))
	StartRun(ctx, plain, workflow, "r", 1)
	SignalRun(ctx, plain, workflow, "r", "s", 2)
	CancelRun(ctx, plain, workflow, "r")
	expect(t, fake.log, `"a""b".push(`, `q|5|p|{"traceparent":"p"}|id|true|{"retryLimit":2}|0`+"\n",
		`"queen".enqueue(`, `q|6|Default|||false|{"retryLimit":2}|1000`,
		`wf.w|{"type":"start","input":1}|r|`, `wf.w|{"type":"signal","name":"s","value":2}|r|`, `wf.w|{"type":"cancel"}|r|`)

	expect(t, errorOf(Push(ctx, Outbox{}, queue, 1)), "needs a transaction")
	expect(t, errorOf(Push(ctx, Outbox{Tx: db, Schema: strings.Repeat("s", 64)}, queue, 1)), "1 to 63 bytes")
	expect(t, errorOf(Push(ctx, plain, queue, 1, queen.TraceID("t"))), "no TraceID")
	fake.version = 2
	expect(t, errorOf(Push(ctx, plain, queue, 1)), "database_schema_version")
	fake.version, fake.autocommit = 1, true
	expect(t, errorOf(Push(ctx, plain, queue, 1)), "outbox_no_transaction")
}

func newFakeInbox(t *testing.T, options InboxOptions) (*fakeDatabase, *Inbox) {
	fake, db := newFake(t)
	options.Logger, options.ConnectTimeout = slog.New(slog.DiscardHandler), time.Hour
	inbox, err := NewInbox(db, options)
	if err != nil {
		t.Fatal(err)
	}
	return fake, inbox
}

func newStep(t *testing.T, id, transactionID string) *queentest.Recorder {
	return queentest.NewRecorder(t, queen.Delivery{Group: "g", ID: id, TransactionID: transactionID})
}

func TestTheInboxAppliesOncePerMessageNameOrKey(t *testing.T) {
	const row = "00000000-0000-0000-0000-00006f626f78" // The id of an outbox row.
	fake, inbox := newFakeInbox(t, InboxOptions{Schema: "s", Keep: time.Minute, IdleTimeout: 7 * time.Second})
	calls := 0
	run := func(id, transactionID string, options ...Option) (int, error) {
		return Transaction(t.Context(), inbox, newStep(t, id, transactionID).Step, func(*sql.Tx) (int, error) { calls++; return calls, nil }, options...)
	}
	var results []string
	for _, c := range []struct {
		id, transactionID string
		option            Option
	}{
		{"a", "", Isolation(sql.LevelSerializable)}, {"a", "", Name("")}, {"a", "", Name("n")}, {"b", "", Name("n")},
		{"a", "", Key("k")}, {"b", "", Key("k")}, {"c", row, Name("")}, {"d", row, Name("")},
	} {
		results = append(results, fmt.Sprint(run(c.id, c.transactionID, c.option)))
	}
	expect(t, strings.ReplaceAll(fmt.Sprint(results, inbox.Skipped()), " <nil>", ""), "[1 1 2 3 4 4 5 5] 1")
	expect(t, fake.log, "BEGIN Serializable", `7000|"s".inbox_lost`, "60000|1000", `["g:a/n"]`, `"tenant#default#g=k/"`, "COMMIT")
	for text, option := range map[string]Option{
		"200 bytes": Name(strings.Repeat("n", 201)), "1 to 255": Key(""), "255 bytes": Key(strings.Repeat("k", 256)),
		"isolation must": Isolation(sql.LevelSnapshot), "dead-letter hook": Undo(),
	} {
		expect(t, errorOf(run("e", "", option)), text)
	}
	fake.lostWork = true
	step := newStep(t, "f", "00000000-0111-8000-b5e0-000000000000")
	Transaction(t.Context(), inbox, step.Step, func(*sql.Tx) (int, error) { return 0, nil })
	err := errorOf(step.Finish(nil))
	expect(t, err, "inbox_conflict")
	expect(t, queen.IsNonRetryable(err), "true")
}

func TestAFaultOfTheDatabaseDelaysTheMessageEvenIfItIsIgnored(t *testing.T) {
	for state, code := range map[sqlState]string{
		"42P01": "schema_missing", "3F000": "schema_missing", "42501": "privileges", "25006": "read_only",
		"57P01": "unavailable", "53100": "unavailable", "08006": "unavailable",
	} {
		fake, inbox := newFakeInbox(t, InboxOptions{})
		expect(t, inbox.Check(t.Context()), "<nil>")
		expect(t, []any{len(fake.rows), fake.log}, "[0 ", "ROLLBACK", "30000|", "604800000|0")
		if state == "08006" {
			fake.commitErr = state
		} else {
			fake.queryErr = state
			expect(t, inbox.Check(t.Context()), "database_"+code)
		}
		step := newStep(t, "a", "")
		Transaction(t.Context(), inbox, step.Step, func(*sql.Tx) (int, error) { return 0, nil })
		expect(t, errorOf(step.Finish(nil)), "database_"+code, "retry after")
	}
}

func TestAMisusedInboxFails(t *testing.T) {
	fake, inbox := newFakeInbox(t, InboxOptions{})
	ctx, step, calls := t.Context(), newStep(t, "a", ""), 0
	run := func(name string, apply func() (string, error)) error {
		return errorOf(Transaction(ctx, inbox, step.Step, func(*sql.Tx) (string, error) { return apply() }, Name(name)))
	}
	text := func(size int) func() (string, error) {
		return func() (string, error) { return strings.Repeat("x", size-2), nil }
	}
	expect(t, run("fits", text(64<<10)), "<nil>")
	expect(t, run("fits", text(2)), "inbox_name_reused")
	expect(t, run("large", text(64<<10+1)), "inbox_result_too_large")
	expect(t, run("ignored", func() (string, error) { fake.queryErr = sqlState("25P02"); return "", nil }), "inbox_rolled_back")
	fake.queryErr = nil
	expect(t, run("deadlock", func() (string, error) { calls++; return "", sqlState("40P01") }), "40P01")
	expect(t, calls, "6")
	expect(t, run("staged", func() (string, error) { step.Step.Delete("n", "k"); return "", nil }), "must not use the step")
	expect(t, len(fake.rows), "1")

	for want, end := range map[string]func(*sql.Tx) error{"inbox_not_committed": (*sql.Tx).Rollback, "<nil>": (*sql.Tx).Commit} {
		step := newStep(t, want, "")
		tx, err := inbox.pool.db.Begin()
		expect(t, err, "<nil>")
		expect(t, errorOf(Once(ctx, inbox, step.Step, tx, text(3), Isolation(sql.LevelSerializable))), "cannot change the isolation")
		expect(t, fmt.Sprint(Once(ctx, inbox, step.Step, tx, text(3))), "x<nil>")
		expect(t, errorOf(Once(ctx, inbox, step.Step, tx, text(3))), "inbox_name_reused")
		expect(t, end(tx), "<nil>")
		expect(t, errorOf(step.Finish(nil)), want)
	}
	expect(t, errorOf(NewInbox(nil, InboxOptions{})), "is nil")
	expect(t, errorOf(NewInbox(inbox.pool.db, InboxOptions{Keep: 30})), "Keep is 30ns")
	expect(t, errorOf(NewInbox(inbox.pool.db, InboxOptions{IdleTimeout: 600 * time.Hour})), "24 days")
}

func TestOnlyTheOwnerOfAppliedWorkUndoesIt(t *testing.T) {
	fake, inbox := newFakeInbox(t, InboxOptions{})
	broker := queentest.Start(t, queentest.SettleTimeout(2*time.Minute), queentest.ClientOptions(queen.Logger(slog.New(slog.DiscardHandler))))
	queue, calls := queen.DefineQueue[string]("q"), make(chan string, 100)
	record := func(ctx context.Context, step *queen.Step, call string, options ...Option) error {
		return errorOf(Transaction(ctx, inbox, step, func(*sql.Tx) (int, error) { calls <- call; return 0, nil }, options...))
	}
	// A payload is a business key, followed by what its handler does.
	for _, payload := range []string{"a fail", "a pass", "a fail", "b skip"} {
		expect(t, errorOf(queue.Push(t.Context(), broker.Client, payload)), "<nil>")
	}
	stop := broker.Run(queen.NewWorker(broker.Client, queue, "g", func(ctx context.Context, m queen.Message[string], step *queen.Step) error {
		key, action, _ := strings.Cut(m.Data, " ")
		if action != "skip" {
			if err := record(ctx, step, "apply "+key, Key(key)); err != nil || action == "pass" {
				return err
			}
		}
		return queen.NonRetryable(errors.New("failed"))
	}, queen.Lease(time.Hour), queen.OnDeadLetter(func(ctx context.Context, m queen.Message[json.RawMessage], _ error, step *queen.Step) error {
		key := string(m.Data[1:2])
		return errors.Join(record(ctx, step, "undo "+key, Key(key), Undo()), record(ctx, step, "note "+key, Key(key)))
	})))
	broker.Settle()
	stop()
	var got []string
	for len(calls) > 0 {
		got = append(got, <-calls)
	}
	expect(t, []any{got, len(queentest.DeadLetters(broker, queue)), fake.rows["g=a/"]}, "[[apply a undo a note a apply a note b] 3 0]")
}

type nativeRow struct{ error }

func (r nativeRow) Scan(...any) error                                  { return r.error }
func (r nativeRow) QueryRow(context.Context, string, ...any) nativeRow { return r }
func (r nativeRow) Commit(context.Context) error                       { return nil }

func TestANativeTransactionReportsTheSameErrors(t *testing.T) {
	queue := queen.DefineQueue[int]("q")
	_, err := inboxTable{}.prepare(t.Context(), Pgx(nativeRow{errors.New("no rows in result set")}))
	expect(t, err, "database_schema_missing")
	expect(t, errorOf(Push(t.Context(), Outbox{Tx: Pgx(nativeRow{sqlState("42501")})}, queue, 1)), "database_privileges")
}

func TestSuspectVerdictsAreLogged(t *testing.T) {
	for _, c := range []struct {
		claim   identity.Claim
		verdict identity.Verdict
		want    string
	}{
		{identity.Claim{}, identity.New, ""}, {identity.Claim{}, identity.Redelivery, ""},
		{identity.Claim{IsOld: true}, identity.New, "older than keep"},
		{identity.Claim{IsReplay: true}, identity.Redelivery, "replayed dead letter"},
		{identity.Claim{HasJobName: true}, identity.Redelivery, "delayed push"},
		{identity.Claim{}, identity.Repeat, "generated id"},
		{identity.Claim{}, identity.Unverified, "repeats=1"}, {identity.Claim{}, identity.Shared, "undid nothing"},
	} {
		var logged strings.Builder
		inbox, err := NewInbox(new(sql.DB), InboxOptions{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		expect(t, err, "<nil>")
		inbox.report(c.claim, c.verdict)
		expect(t, &logged, c.want)
		expect(t, logged.Len() == 0, fmt.Sprint(c.want == ""))
	}
}
