package strictjson

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestARoundedFractionOrAShortenedListIsRefused(t *testing.T) {
	for text, path := range map[string]string{
		`{"Float":0.30000000000000004,"Exact":1.000000000000000001}`:      "",
		`{"Float":1.500000000000000000,"Text":"is 1.000000000000000001"}`: "",
		`{"Float":0.10000000000000001,"Exact":1.000000000000000001}`:      "",
		`{"Float":-1.000000000000000001}`:                                 "$.Float",
		`{"Float":2.000000000000000001}`:                                  "$.Float",
		`{"Points":[[1,2],[3]]}`:                                          "",
		`{"Points":[[1,2],[3,4,5]]}`:                                      "$.Points[1]",
	} {
		var target struct {
			Float  float64
			Exact  json.Number
			Text   string
			Points [][2]int
		}
		err := Unmarshal([]byte(text), &target)
		if (err == nil) != (path == "") || err != nil && !strings.Contains(err.Error(), path) {
			t.Errorf("%s: got error %v, want one at %q", text, err, path)
		}
	}
}
