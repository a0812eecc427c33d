package queen

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"queen/internal/strictjson"
)

// changeRow returns a state row after a handler.
func changeRow[S any](t *testing.T, row json.RawMessage, change func(*S)) json.RawMessage {
	t.Helper()
	binding, _ := State[S]{Namespace: "ns", Forever: true}.bind()
	detached := newDetachedStep(t.Context(), Delivery{}).(detachedStep)
	id := detached.step.stateID
	detached.Seed(id.Namespace, id.Key, row)
	if err := binding.use(t.Context(), detached.step, func(state *S) error { change(state); return nil }); err != nil {
		t.Fatalf("%s: %v", row, err)
	}
	return detached.step.effects.keys[id].Value
}

type sharedNode struct {
	ID       int          `json:"id"`
	Limit    int          `json:"limit"`
	ClosedAt time.Time    `json:"closedAt"`
	Rate     float64      `json:"rate"`
	Parts    []sharedNode `json:"parts"`
}

// randomNode returns what another language may store: members are missing, null, undeclared or spelled otherwise.
func randomNode(random *rand.Rand, depth int) map[string]any {
	node := map[string]any{"id": random.IntN(1e9)}
	for _, member := range [][2]string{
		{"limit", "7"}, {"closedAt", `"2027-01-01T09:00:00.000+00:00"`}, {"rate", "0.12345678901234567000"}, {"other", `[9007199254740993,"\ud800"]`},
	} {
		if text := []string{"", "null", member[1]}[random.IntN(3)]; text != "" {
			node[member[0]] = json.RawMessage(text)
		}
	}
	if depth > 0 {
		node["parts"] = []any{randomNode(random, depth-1), randomNode(random, 0), randomNode(random, 0)}
	}
	return node
}

func TestAHandlerChangesNothingElseInASharedRow(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		model := randomNode(random, 3)
		row, _ := json.Marshal(model)
		got := changeRow(t, row, func(node *sharedNode) {
			twin := model
			for range random.IntN(3) {
				node, twin = &node.Parts[0], twin["parts"].([]any)[0].(map[string]any)
			}
			switch parts := twin["parts"].([]any); random.IntN(4) {
			case 0:
				node.Limit, twin["limit"] = 8, 8
			case 1:
				node.Parts, twin["parts"] = append(node.Parts, sharedNode{}), append(parts, sharedNode{})
			case 2:
				node.Parts, twin["parts"] = node.Parts[1:], parts[1:]
			default:
				slices.Reverse(node.Parts)
				slices.Reverse(parts)
			}
		})
		if want, _ := json.Marshal(model); !strictjson.Equal(got, want) {
			t.Fatalf("seed %d:\n got %s\nwant %s", seed, got, want)
		}
	}
}

// A price has the members Cents and Format, and used to have only Euros.
type price struct{ Cents, Format int }

func (p *price) UnmarshalJSON(text []byte) error {
	var stored struct{ Cents, Euros, Format int }
	err := json.Unmarshal(text, &stored)
	if *p = (price{stored.Cents, 2}); stored.Format == 0 {
		p.Cents = 100 * stored.Euros
	}
	return err
}

func TestATypeThatReadsAnOlderFormatIsWrittenWhole(t *testing.T) {
	got := changeRow(t, []byte(`{"Price":{"Euros":1},"other":1}`), func(state *struct{ Price price }) { state.Price.Cents++ })
	if want := `{"Price":{"Cents":101,"Format":2},"other":1}`; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
