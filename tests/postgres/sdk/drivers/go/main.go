// An application that the tests control; see ../../application.py. Its argument is pgx or pq.
package main

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v4"
	_ "github.com/jackc/pgx/v4/stdlib"
	_ "github.com/lib/pq"

	"driver/protocol"
	"queen"
	"queen/postgres"
	"queen/queentest"
)

type raw = json.RawMessage

type command struct {
	protocol.Endpoint
	Op, Database, Queue, Callback, Hook, Text, Name, Run string
	Data, Value                                          raw
	Definition                                           map[string]raw
	Overlap, Stateless                                   bool
	Position                                             int
	Options                                              struct {
		Schema, Group, Name, Isolation, TransactionID            string
		Keep, IdleTimeout, ConnectTimeout, Lease, Backoff, Delay string
		Partition, Key                                           raw
		Headers                                                  map[string]string
		Concurrency                                              int
		Serialize, Undo                                          bool
	}
}

type application struct {
	// enclosing stays open across messages.
	enclosing *sql.Tx
	// held is the only connection of the pool.
	held *sql.Conn

	db     *sql.DB
	inbox  *postgres.Inbox
	client *queen.Client
	schema string
}

var current atomic.Pointer[application]

// A scope is the handler or transaction in which a command runs.
type scope struct {
	*application
	ctx        context.Context
	step       *queen.Step
	state      *[]int
	tx, lastTx *sql.Tx
	result     raw
	err        error
}

func main() {
	protocol.Serve(func(text []byte) (any, protocol.Object) {
		return (&scope{application: current.Load(), ctx: context.Background()}).serve(text)
	})
}

func duration(text string) time.Duration { return protocol.Must(time.ParseDuration(cmp.Or(text, "0"))) }

// name converts a JSON string or number.
func name(value raw) string {
	if value[0] == '"' {
		return *protocol.Decode[string](value)
	}
	return string(value)
}

func (s *scope) serve(text []byte) (any, protocol.Object) {
	result, err := s.execute(protocol.Decode[command](text))
	if err == nil {
		return result, nil
	}
	s.err = err
	failure := protocol.Object{"message": err.Error()}
	var diagnosed *postgres.Error
	var server interface{ SQLState() string }
	switch {
	case strings.HasPrefix(err.Error(), "retry after"):
		failure["code"] = "retry_after"
	case strings.Contains(err.Error(), "must not use the step"):
		failure["code"] = "staged_in_inbox"
	case errors.As(err, &diagnosed):
		failure["code"] = diagnosed.Code
	case errors.As(err, &server):
		failure["code"] = strings.ToLower(server.SQLState())
	}
	return nil, failure
}

func (s *scope) call(callback string, tx *sql.Tx, args protocol.Object) (raw, error) {
	inner := &scope{application: s.application, ctx: s.ctx, step: s.step, state: s.state, tx: tx}
	s.lastTx = tx
	if thrown := protocol.Call(callback, args, inner.serve); thrown != nil {
		return nil, cmp.Or(inner.err, errors.New(thrown.Message))
	}
	return inner.result, nil
}

func (s *scope) execute(c *command) (any, error) {
	apply := func(tx *sql.Tx) (raw, error) { return s.call(c.Callback, tx, protocol.Object{}) }
	switch c.Op {
	case "open":
		return nil, open(c)
	case "close":
		go func() {
			s.client.Close()
			s.db.Close()
		}()
	case "check":
		return nil, s.inbox.Check(s.ctx)
	case "skipped":
		return s.inbox.Skipped(), nil
	case "native":
		return s.native(c)
	case "relay_to_test_broker":
		return s.relayToTestBroker(c)
	case "worker":
		go s.newWorker(c).Run(s.ctx)
	case "transaction":
		tx, err := s.db.BeginTx(s.ctx, nil)
		if err != nil {
			return nil, err
		}
		defer tx.Rollback()
		if _, err := apply(tx); err != nil {
			return nil, err
		}
		return nil, tx.Commit()
	case "query":
		return query(s.tx, c.Text)
	case "straggle":
		return query(s.lastTx, c.Text)
	case "publish":
		return s.publish(c)
	case "publish_after":
		return s.publishAfter(c)
	case "publish_interrupted":
		return s.publishInterrupted(c)
	case "start":
		return postgres.StartRun(s.ctx, postgres.Outbox{Tx: s.tx, Schema: s.schema}, queen.DefineWorkflow[raw, raw](c.Name), c.Run, c.Data)
	case "inbox":
		return postgres.Transaction(s.ctx, s.inbox, s.step, apply, inboxOptions(c)...)
	case "integer_inbox":
		return postgres.Transaction(s.ctx, s.inbox, s.step, func(*sql.Tx) (int, error) { return 1, nil }, inboxOptions(c)...)
	case "start_inbox":
		background := *s
		go func() {
			if c.Hook != "" {
				background.call(c.Hook, nil, protocol.Object{})
			}
			background.execute(&command{Op: "inbox", Callback: c.Callback, Options: c.Options})
		}()
	case "once":
		return postgres.Once(s.ctx, s.inbox, s.step, s.tx, func() (raw, error) { return apply(s.tx) }, inboxOptions(c)...)
	case "begin_enclosing":
		s.enclosing = protocol.Must(s.db.Begin())
	case "once_in_enclosing":
		return postgres.Once(s.ctx, s.inbox, s.step, s.enclosing, func() (int, error) { return 1, nil })
	case "roll_back_enclosing":
		return nil, s.enclosing.Rollback()
	case "hold":
		s.db.SetMaxOpenConns(1)
		s.held = protocol.Must(s.db.Conn(s.ctx))
	case "once_on_held":
		protocol.Must(s.held.ExecContext(s.ctx, "BEGIN"))
		defer s.held.ExecContext(s.ctx, c.Text)
		return postgres.Once(s.ctx, s.inbox, s.step, s.held, func() (raw, error) { return c.Value, nil }, inboxOptions(c)...)
	case "release":
		return nil, s.held.Close()
	case "abandon":
		connection := protocol.Must(s.db.Conn(s.ctx))
		defer connection.Close()
		protocol.Must(connection.ExecContext(s.ctx, "BEGIN"))
		return postgres.Once(s.ctx, s.inbox, s.step, connection, func() (int, error) { return 1, nil }, inboxOptions(c)...)
	case "push":
		return nil, queen.DefineQueue[raw](c.Queue).Stage(s.step, c.Data)
	case "delay":
		return nil, queen.DefineQueue[raw](c.Queue).Stage(s.step, c.Data, queen.Delay(time.Second))
	case "give_up":
		return nil, queen.NonRetryable(errors.New("given up"))
	case "mutate":
		*s.state = append(*s.state, 1)
	case "key":
		return s.step.Key(), nil
	case "result":
		s.result = c.Value
	default:
		return nil, errors.ErrUnsupported
	}
	return nil, nil
}

func open(c *command) (err error) {
	// PgBouncer's transaction mode needs each driver to send a statement in one exchange.
	driver, settings := "pgx", "?sslmode=disable&prefer_simple_protocol=true"
	if os.Args[1] == "pq" {
		driver, settings = "postgres", "?sslmode=disable&binary_parameters=yes"
	}
	app := &application{db: protocol.Must(sql.Open(driver, c.Database+settings)), client: protocol.Must(c.NewClient()), schema: c.Options.Schema}
	app.db.SetMaxOpenConns(4)
	app.db.SetMaxIdleConns(4)
	app.inbox, err = postgres.NewInbox(app.db, postgres.InboxOptions{
		Schema: app.schema, Keep: duration(c.Options.Keep),
		IdleTimeout: duration(c.Options.IdleTimeout), ConnectTimeout: duration(c.Options.ConnectTimeout),
	})
	current.Store(app)
	return err
}

func (a *application) newWorker(c *command) *queen.Worker {
	run := func(ctx context.Context, callback string, m queen.Message[raw], step *queen.Step, state *[]int) error {
		s := scope{application: a, ctx: ctx, step: step, state: state}
		_, err := s.call(callback, nil, protocol.Object{"data": m.Data, "partition": m.Partition})
		return err
	}
	options := []queen.WorkerOption{
		queen.Concurrency(c.Options.Concurrency), queen.Lease(duration(c.Options.Lease)),
		queen.Backoff(duration(c.Options.Backoff), time.Hour), queen.OnEvent(func(queen.Event) {}),
	}
	if c.Stateless {
		if c.Hook != "" {
			options = append(options, queen.OnDeadLetter(func(ctx context.Context, m queen.Message[raw], _ error, step *queen.Step) error {
				return run(ctx, c.Hook, m, step, nil)
			}))
		}
		return queen.NewWorker(a.client, queen.DefineQueue[raw](c.Queue), c.Options.Group,
			func(ctx context.Context, m queen.Message[raw], step *queen.Step) error {
				return run(ctx, c.Callback, m, step, nil)
			}, options...)
	}
	if c.Hook != "" {
		options = append(options, queen.OnDeadLetterWithState(func(ctx context.Context, m queen.Message[raw], _ error, step *queen.Step, state *[]int) error {
			return run(ctx, c.Hook, m, step, state)
		}))
	}
	return queen.NewStatefulWorker(a.client, queen.DefineQueue[raw](c.Queue), c.Options.Group, queen.State[[]int]{Namespace: c.Queue, Forever: true},
		func(ctx context.Context, m queen.Message[raw], step *queen.Step, state *[]int) error {
			return run(ctx, c.Callback, m, step, state)
		}, options...)
}

// native publishes through the inbox in a transaction of pgx itself, and commits if the command's value is true.
func (s *scope) native(c *command) (string, error) {
	connection := protocol.Must(pgx.Connect(s.ctx, c.Database))
	defer connection.Close(s.ctx)
	tx := protocol.Must(connection.Begin(s.ctx))
	uid, err := postgres.Once(s.ctx, s.inbox, s.step, postgres.Pgx(tx), func() (string, error) {
		return postgres.Push(s.ctx, postgres.Outbox{Tx: postgres.Pgx(tx)}, queen.DefineQueue[int](c.Queue), 1)
	})
	if err == nil && string(c.Value) == "true" {
		err = tx.Commit(s.ctx)
	}
	return uid, err
}

// A failingTest lets the driver use queentest, and turns the end of a test into a panic.
type failingTest struct {
	testing.TB
	cleanups []func()
}

func (*failingTest) Helper()                           {}
func (*failingTest) Fatalf(format string, args ...any) { panic(fmt.Errorf(format, args...)) }
func (*failingTest) Errorf(format string, args ...any) { log.Printf(format, args...) }
func (t *failingTest) Cleanup(cleanup func())          { t.cleanups = append(t.cleanups, cleanup) }

func (t *failingTest) TempDir() string {
	directory := protocol.Must(os.MkdirTemp("", "queen"))
	t.Cleanup(func() { os.RemoveAll(directory) })
	return directory
}

// relayToTestBroker runs the command's text before and after an hour on a test broker, and returns
// how many messages of queue "q" a worker has handled at each settling.
func (s *scope) relayToTestBroker(c *command) (handled []int64, err error) {
	t := new(failingTest)
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("%v", failure)
		}
		for _, cleanup := range slices.Backward(t.cleanups) {
			cleanup()
		}
	}()
	db := protocol.Must(sql.Open("pgx", c.Database))
	defer db.Close()
	broker := queentest.Start(t, queentest.SettleTimeout(time.Minute))
	broker.RelayOutbox(queentest.Outbox{DB: db, URL: c.Database})
	worker := queen.NewWorker(broker.Client, queen.DefineQueue[int]("q"), "g", func(context.Context, queen.Message[int], *queen.Step) error { return nil })
	broker.Run(worker)
	for range 2 {
		protocol.Must(db.Exec(c.Text))
		broker.Settle()
		handled = append(handled, worker.Health().Committed)
		broker.Advance(time.Hour)
	}
	return handled, nil
}

// publishAfter runs a statement and then publishes, on a connection in autocommit mode.
func (s *scope) publishAfter(c *command) (string, error) {
	connection := protocol.Must(s.db.Conn(s.ctx))
	defer connection.Close()
	defer connection.ExecContext(s.ctx, "COMMIT")
	protocol.Must(connection.ExecContext(s.ctx, c.Text))
	return postgres.Push(s.ctx, postgres.Outbox{Tx: connection}, queen.DefineQueue[int]("q"), 1)
}

// An interrupted connection runs the command's text after as many statements as its position says.
type interrupted struct {
	*sql.Conn
	command *command
}

func (i interrupted) QueryRowContext(ctx context.Context, query string, arguments ...any) *sql.Row {
	if i.command.Position--; i.command.Position == -1 {
		protocol.Must(i.ExecContext(ctx, i.command.Text))
		if i.command.Overlap {
			protocol.Must(postgres.Push(ctx, postgres.Outbox{Tx: i.Conn}, queen.DefineQueue[int]("q"), 2))
		}
	}
	return i.Conn.QueryRowContext(ctx, query, arguments...)
}

func (s *scope) publishInterrupted(c *command) (string, error) {
	connection := protocol.Must(s.db.Conn(s.ctx))
	defer connection.Close()
	protocol.Must(connection.ExecContext(s.ctx, "BEGIN; SAVEPOINT s"))
	outbox := postgres.Outbox{Tx: interrupted{connection, c}}
	uid, err := postgres.Push(s.ctx, outbox, queen.DefineQueue[int]("q"), 1)
	ending := "ROLLBACK"
	if c.Position < 0 {
		ending = "COMMIT"
	}
	protocol.Must(connection.ExecContext(s.ctx, ending))
	return uid, err
}

func query(tx *sql.Tx, text string) (value any, err error) {
	if err = tx.QueryRow(text).Scan(&value); errors.Is(err, sql.ErrNoRows) {
		return nil, nil
	}
	return value, err
}

func (s *scope) publish(c *command) (string, error) {
	var settings []queen.QueueOption
	for setting, value := range c.Definition {
		settings = append(settings, queen.QueueSetting(setting, value))
	}
	options := []queen.MessageOption{queen.Headers(c.Options.Headers)}
	if c.Options.Partition != nil {
		options = append(options, queen.Partition(name(c.Options.Partition)))
	}
	if c.Options.TransactionID != "" {
		options = append(options, queen.TransactionID(c.Options.TransactionID))
	}
	if c.Options.Delay != "" {
		options = append(options, queen.Delay(duration(c.Options.Delay)))
	}
	outbox := postgres.Outbox{Tx: s.tx, Schema: s.schema, Serialize: c.Options.Serialize}
	return postgres.Push(s.ctx, outbox, queen.DefineQueue[raw](c.Queue, settings...), c.Data, options...)
}

var levels = map[string]sql.IsolationLevel{
	"repeatable read": sql.LevelRepeatableRead, "serializable": sql.LevelSerializable, "snapshot": sql.LevelSnapshot,
}

func inboxOptions(c *command) []postgres.Option {
	options := []postgres.Option{postgres.Name(c.Options.Name), postgres.Isolation(levels[c.Options.Isolation])}
	if c.Options.Undo {
		options = append(options, postgres.Undo())
	}
	if c.Options.Key != nil {
		options = append(options, postgres.Key(name(c.Options.Key)))
	}
	return options
}
