package strictjson

import "testing"

func TestPatchKeepsWhatTheChangeDoesNotTouch(t *testing.T) {
	for _, c := range []struct{ name, stored, before, after, want string }{
		{"undeclared", `{"a":1,"x":[]}`, `{"a":1}`, `{"a":2}`, `{"a":2,"x":[]}`},
		{"omitted or deleted", `{"a":1,"x":1}`, `{"a":1}`, `{}`, `{"x":1}`},
		{"other case", `{"a":1,"b":1}`, `{"A":1,"B":1}`, `{"A":2}`, `{"a":2}`},
		{"keys of a map", `{"a": 1}`, `{"a":1}`, `{"A":2,"a":1}`, `{"A":2,"a":1}`},
		{"unchanged object", `{"a":1,"o":{"x":1}}`, `{"a":1,"o":{}}`, `{"a":2,"o":{}}`, `{"a":2,"o":{"x":1}}`},
		{"indistinguishable elements", `[{"x":1},{"x":2}]`, `[{},{}]`, `[{}]`, ``},
		{"changed and shifted", `[{"a":1},{"a":2,"x":1}]`, `[{"a":1},{"a":2}]`, `[{"a":3}]`, ``},
		{"changed and moved", `[[{"a":1,"x":1}],[]]`, `[[{"a":1}],[]]`, `[[],[{"a":3}]]`, ``},
		{"shifted with nothing to lose", `[{"A":1},{"a":2,"x":1}]`, `[{"a":1},{"a":2}]`, `[{"a":2},{"a":3}]`, `[{"a":2,"x":1},{"a":3}]`},
		{"all changed, perhaps moved", `[{"a":1,"x":1},{"a":2}]`, `[{"a":1},{"a":2}]`, `[{"a":3},{"a":4}]`, ``},
		{"one changed in place", `[{"a":1,"x":1},{"a":2}]`, `[{"a":1},{"a":2}]`, `[{"a":3},{"a":2}]`, `[{"a":3,"x":1},{"a":2}]`},
		{"no object", `[ 1 ]`, `[1]`, `[2]`, `[2]`},
		{"undeclared in another case", `{"a":1,"A":5}`, `{"a":1}`, `{"a":6}`, `{"A":5,"a":6}`},
		{"another case would replace it", `{"a":1,"A":5}`, `{"a":1}`, `{}`, ``},
		{"two other cases, unchanged", `{"id":1,"Id":1}`, `{"ID":1}`, `{"ID":1,"b":2}`, `{"Id":1,"b":2,"id":1}`},
		{"two other cases, changed", `{"id":1,"Id":1}`, `{"ID":1}`, `{"ID":2}`, ``},
		{"unpaired surrogate", `{"\ud800":1,"a":1}`, `{"a":1}`, `{"a":2}`, ``},
		{"list of another length", `[{"x":1},2]`, `[{}]`, `[{"a":1}]`, `[{"a":1}]`},
		{"element with another case", `[{"a":1,"A":5}]`, `[{"a":1}]`, `[{"a":6}]`, `[{"A":5,"a":6}]`},
		{"shifted with another case", `[{"a":0},{"a":1,"A":5}]`, `[{"a":0},{"a":1}]`, `[{"a":6}]`, ``},
	} {
		got, err := Patch([]byte(c.stored), []byte(c.before), []byte(c.after))
		if string(got) != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: got %s, %v; want %s", c.name, got, err, c.want)
		}
	}
}
