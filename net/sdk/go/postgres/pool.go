package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"
)

// A pool runs transactions, and tells a failure of the database from one of the application.
type pool struct {
	db             *sql.DB
	connectTimeout time.Duration
}

// run commits unless work fails. After database_unavailable, the commit may or may not have happened.
func (p pool) run(caller context.Context, isolation sql.IsolationLevel, work func(*sql.Tx) error) (err error) {
	ctx, cancel := context.WithCancelCause(caller)
	defer cancel(nil)
	defer func() {
		if err != nil && caller.Err() != nil {
			err = fmt.Errorf("%w: %v", context.Cause(caller), err)
		}
	}()
	timeout := p.timeout(caller)
	// The deadline includes BEGIN, because that is where a pooler waits for its server.
	deadline := time.AfterFunc(timeout, func() { cancel(fmt.Errorf("no connection within %v", timeout.Round(time.Millisecond))) })
	conn, tx, err := p.begin(ctx, isolation)
	if err == nil {
		defer conn.Close()
		defer tx.Rollback() // for a panic
	}
	if !deadline.Stop() {
		<-ctx.Done()
		err = context.Cause(ctx)
	}
	if err != nil {
		return unavailable(err)
	}
	err = finish(tx, work(tx))
	if hasCode(err, "database_") && ctx.Err() == nil {
		discard(conn) // After a failover, only a new connection reaches the primary.
	}
	return err
}

// timeout is how long to wait for a connection.
func (p pool) timeout(ctx context.Context) time.Duration {
	if end, limited := ctx.Deadline(); limited {
		return min(p.connectTimeout, time.Until(end)/2) // The handler's own timeout would spend a retry.
	}
	return p.connectTimeout
}

// begin skips the idle connections that the server has closed.
func (p pool) begin(ctx context.Context, isolation sql.IsolationLevel) (*sql.Conn, *sql.Tx, error) {
	for idle := p.db.Stats().Idle; ; idle-- {
		conn, err := p.db.Conn(ctx)
		if err != nil {
			return nil, nil, err
		}
		tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: isolation})
		if err == nil {
			return conn, tx, nil
		}
		if discard(conn); idle == 0 {
			return nil, nil, err
		}
	}
}

func discard(conn *sql.Conn) { conn.Raw(func(any) error { return driver.ErrBadConn }) }

func finish(tx *sql.Tx, err error) error {
	var broken bool
	if err == nil {
		err = tx.Commit()
		broken = err != nil && (!hasState(err, anyState) || hasState(err, disconnected))
	} else if rollback := tx.Rollback(); rollback != nil && !errors.Is(rollback, sql.ErrTxDone) {
		// Drivers also close a connection when the application's own deadline ends a statement.
		broken = !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) && !hasState(err, timedOut)
	}
	if (broken || hasState(err, outage)) && !hasCode(err, "") {
		return unavailable(err)
	}
	return err
}
