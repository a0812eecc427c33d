// Package postgres connects SQL transactions to Queen, through database/sql with pgx or lib/pq.
//
// [Push] writes a message to the outbox, from which the relay publishes it after the commit.
// [Transaction] applies a handler's SQL once, however often the handler runs. Both need the tables
// that "queenctl postgres schema" creates.
package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"

	"queen"
	"queen/internal/bridge"
	"queen/internal/strictjson"
)

// An Outbox says where [Push] writes. Only Tx is required.
type Outbox struct {
	// Tx is the transaction of the caller's writes. With a pool or a connection in autocommit mode, a
	// push inserts nothing and fails with the code "outbox_no_transaction".
	Tx Querier
	// Schema is "queen" by default.
	Schema string
	// Serialize locks the partition until the transaction ends, so that messages follow commit order.
	Serialize bool
	Tracer    queen.Tracer
}

// Push inserts a message in the caller's transaction, and returns the row's uid. It never commits.
func Push[T any](ctx context.Context, outbox Outbox, queue queen.Queue[T], data T, options ...queen.MessageOption) (string, error) {
	return outbox.insert(ctx, func(to queen.Stager) error { return queue.Stage(to, data, options...) })
}

// StartRun is like [Push] for the start of a workflow's run. It has no effect on an existing run.
func StartRun[Input, Output any](ctx context.Context, outbox Outbox, workflow queen.Workflow[Input, Output], id string, input Input) (string, error) {
	return outbox.insert(ctx, func(to queen.Stager) error { return workflow.StageStart(to, id, input) })
}

// SignalRun is like [Push] for a signal to a run.
func SignalRun[Input, Output any](ctx context.Context, outbox Outbox, workflow queen.Workflow[Input, Output], id, name string, value any) (string, error) {
	return outbox.insert(ctx, func(to queen.Stager) error { return workflow.StageSignal(to, id, name, value) })
}

// CancelRun is like [Push] for the cancellation of a run, which takes effect in its next turn.
func CancelRun[Input, Output any](ctx context.Context, outbox Outbox, workflow queen.Workflow[Input, Output], id string) (string, error) {
	return outbox.insert(ctx, func(to queen.Stager) error { return workflow.StageCancel(to, id) })
}

func (outbox Outbox) insert(ctx context.Context, stage func(queen.Stager) error) (string, error) {
	if outbox.Tx == nil {
		return "", errors.New("the outbox needs a transaction in Outbox.Tx")
	}
	tables, schemaErr := newSchema(cmp.Or(outbox.Schema, "queen"), "EXECUTE on push and INSERT on outbox")
	var envelope bridge.Envelope
	messageErr := stage(bridge.NewRecorder(ctx, outbox.Tracer, &envelope).(queen.Stager))
	headers, headerErr := objectOrEmpty(envelope.Headers)
	settings, settingErr := objectOrEmpty(envelope.Settings)
	if err := cmp.Or(schemaErr, messageErr, headerErr, settingErr); err != nil {
		return "", err
	}
	// All parameters are text, because some drivers encode a value by the type that the server infers.
	const message = `$1::text, $2::text::json, $3::text, nullif($4::text, '')::json, nullif($5::text, ''), $6::text::boolean`
	arguments := []any{
		envelope.Queue, envelope.Payload, envelope.Partition, headers, envelope.TransactionID,
		strconv.FormatBool(outbox.Serialize), settings,
	}
	// The schema of 0.9.0 has only push, and ignores the setting.
	call := `CASE WHEN version = %d AND set_config('queen.queue_options', $7::text, true) IS NOT NULL THEN %s.push(%s)::text END`
	if envelope.DelayMs != nil {
		call = `CASE version WHEN %d THEN %s.enqueue(%s, $8::text::float8 * interval '1 ms', nullif($7::text, '')::json)::text END`
		arguments = append(arguments, strconv.FormatInt(*envelope.DelayMs, 10))
	}
	call = fmt.Sprintf(call, schemaVersion, tables.identifier, message)
	var ticket string
	if err := tables.scan(ctx, outbox.Tx, selectTicket, nil, &ticket); err != nil {
		return "", err
	}
	arguments = append(arguments, ticket)
	var uid sql.NullString
	err := tables.scanVerified(ctx, outbox.Tx, withTicket(call, len(arguments)), arguments, &uid)
	if err == nil && !uid.Valid {
		err = noTransaction()
	}
	return uid.String, err
}

func objectOrEmpty[V any](members map[string]V) (string, error) {
	if len(members) == 0 {
		return "", nil
	}
	text, err := strictjson.Marshal(members)
	return string(text), err
}
