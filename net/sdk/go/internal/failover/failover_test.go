package failover

import (
	"encoding/json"
	"os"
	"testing"
	"time"
)

func TestThePolicyMatchesTheTableOfAllSDKs(t *testing.T) {
	var table struct {
		Attempts []struct {
			Ending Ending
			Status int
			Code   string
			Reaction
		}
		Unfenced []struct {
			Method, Target, Code string
			Status               int
			Repeats              bool
		}
		RawPops []struct {
			Target            string
			CommitsOnDelivery bool
		}
		Probes []struct {
			TimedOut, FromBroker bool
			Status               int
			Health               Health
		}
		AfterDoubt []struct {
			Status, DoubtMs int
			Body            json.RawMessage
			Final, Unknown  bool
		}
		OneAddress []struct {
			Target            string
			BodyBytes, Stalls int
			LimitMs           int64
		}
	}
	text, err := os.ReadFile("../../../../../tests/conformance/golden/failover.json")
	if err == nil {
		err = json.Unmarshal(text, &table)
	}
	if err != nil || min(len(table.Unfenced), len(table.RawPops), len(table.Attempts), len(table.Probes), len(table.OneAddress), len(table.AfterDoubt)) == 0 {
		t.Fatal("could not read the table:", err)
	}
	for _, row := range table.Attempts {
		if got := ReactTo(row.Ending, row.Status, row.Code); got != row.Reaction {
			t.Errorf("%+v: got %+v", row, got)
		}
	}
	for _, row := range table.AfterDoubt {
		if LeavesOutcomeUnknown(row.Status, row.Body, row.Final, time.Duration(row.DoubtMs)*time.Millisecond) != row.Unknown {
			t.Errorf("%d %s, final %v: want %v", row.Status, row.Body, row.Final, row.Unknown)
		}
	}
	for _, row := range table.Unfenced {
		if RepeatsUnfenced(row.Method, row.Target, row.Status, row.Code) != row.Repeats {
			t.Errorf("%+v: got the opposite", row)
		}
	}
	for _, row := range table.RawPops {
		if CommitsOnDelivery(row.Target) != row.CommitsOnDelivery {
			t.Errorf("%+v: got the opposite", row)
		}
	}
	for _, row := range table.Probes {
		if got := HealthOf(row.TimedOut, row.Status, row.FromBroker); got != row.Health {
			t.Errorf("%+v: got %v", row, got)
		}
	}
	for _, row := range table.OneAddress {
		if got := StallLimit(row.Target, row.BodyBytes, row.Stalls); got.Milliseconds() != row.LimitMs {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}
