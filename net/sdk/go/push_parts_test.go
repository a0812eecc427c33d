package queen

import (
	"errors"
	"strings"
	"testing"
)

func TestASplitPushReportsWhichItemsWereStored(t *testing.T) {
	stored := "[" + strings.Repeat(`{"status":"queued"},`, maxPartItems-1) + `{"status":"queued"}]`
	s := newScript(t, stored, refusal(403, "denied"))
	results, err := DefineQueue[int]("q").PushBatch(t.Context(), s.client, make([]Item[int], maxRequestItems+1))
	prints(t, []any{
		len(s.sent()), rejection(err, 403) != nil, results[maxPartItems-1].Err,
		errors.Is(results[2*maxPartItems-1].Err, err), errors.Is(results[2*maxPartItems].Err, errPartNotSent),
	}, "[2 true <nil> true true]")
}
