package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"testing"
	"time"
)

// An exhaustedPool never provides a connection.
type exhaustedPool struct{ driver.Connector }

func (exhaustedPool) Connect(ctx context.Context) (driver.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestTheCommitCheckReportsAnExhaustedPool(t *testing.T) {
	db := sql.OpenDB(exhaustedPool{})
	defer db.Close()
	inbox, err := NewInbox(db, InboxOptions{ConnectTimeout: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	err = inbox.checkCommitted(context.Background(), "1", &use{hasWritten: true})
	if !hasCode(err, "database_unavailable") || !strings.Contains(err.Error(), "free connection") {
		t.Fatalf("got %v", err)
	}
	inbox.checkFailureStart = time.Now().Add(-time.Hour)
	inbox.recordSuccess()
	if next := inbox.checkCommitted(context.Background(), "1", &use{hasWritten: true}); next.Error() == err.Error() {
		t.Fatalf("the delay has not grown: %v", next)
	}
}
