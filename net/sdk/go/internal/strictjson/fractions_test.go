package strictjson

import (
	"encoding/json"
	"log"
	"strings"
	"testing"
)

func TestOnlyARoundedFractionCausesAWarning(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	hasWarned.Store(false)
	for _, row := range []struct {
		text     string
		warnings int
	}{
		{`{"Float":0.30000000000000004,"Exact":1.000000000000000001}`, 0},
		{`{"Float":1.500000000000000000,"Text":"is 1.000000000000000001"}`, 0},
		{`{"Float":0.10000000000000001,"Exact":1.000000000000000001}`, 0},
		{`{"Float":-1.000000000000000001}`, 1},
		{`{"Float":2.000000000000000001}`, 1},
	} {
		var target struct {
			Float float64
			Exact json.Number
			Text  string
		}
		if err := Unmarshal([]byte(row.text), &target); err != nil || strings.Count(logged.String(), "$.Float") != row.warnings {
			t.Fatalf("%s: error %v, log %q", row.text, err, logged.String())
		}
	}
}
