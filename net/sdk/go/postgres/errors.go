package postgres

import (
	"errors"
	"fmt"
	"strings"
)

// An Error is a failure that this package has diagnosed. A Code that starts with "database_" means
// that the database is unavailable or set up wrongly, and one with "inbox_" that the inbox was misused.
// The exceptions are "inbox_conflict", which needs an operator's decision about a repeated message,
// and "inbox_undone", which repeats the failure of a message whose SQL has been reversed with [Undo].
type Error struct {
	Code string
	Err  error
}

// Error returns the problem and its remedy.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap gives access to the driver's error, if there is one.
func (e *Error) Unwrap() error { return e.Err }

func newError(code, format string, arguments ...any) error {
	return &Error{code, fmt.Errorf(format, arguments...)}
}

func hasCode(err error, prefix string) bool {
	var diagnosed *Error
	return errors.As(err, &diagnosed) && strings.HasPrefix(diagnosed.Code, prefix)
}

func unavailable(cause error) error {
	return newError("database_unavailable", "PostgreSQL is unavailable (%w); check the server and the connection string", cause)
}

// Prefixes of SQLSTATE codes.
var (
	anyState      = []string{""}
	conflict      = []string{"40001", "40P01"}
	missingObject = []string{"3F000", "42P01", "42703", "42883"}
	denied        = []string{"42501"}
	readOnly      = []string{"25006"}
	aborted       = []string{"25P02"}
	timedOut      = []string{"55P03", "57014"}
	outage        = []string{"53100", "57P", "25P03"}
	disconnected  = []string{"08"}
)

// hasState works with any driver whose errors have SQLState, as those of pgx and lib/pq do.
func hasState(err error, prefixes []string) bool {
	var server interface{ SQLState() string }
	if errors.As(err, &server) {
		for _, prefix := range prefixes {
			if strings.HasPrefix(server.SQLState(), prefix) {
				return true
			}
		}
	}
	return false
}
