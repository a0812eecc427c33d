package identity

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func storedKeys(keys ...string) func(string) bool {
	return func(key string) bool { return key != "" && slices.Contains(keys, key) }
}

func TestTheStoredKeysDecideTheVerdict(t *testing.T) {
	for _, c := range []struct {
		stored                     string
		returned, consent, undoing bool
		want                       Verdict
	}{
		{want: New}, {stored: "message work", want: Redelivery}, {stored: "work step", want: Repeat},
		{stored: "work", returned: true, want: Conflict}, {stored: "work", returned: true, undoing: true, want: Repeat},
		{stored: "step", want: Conflict}, {stored: "step", consent: true, want: Override},
		{stored: "parent", want: Conflict}, {stored: "parent set", want: New},
		{stored: "place", want: Unverified}, {stored: "place", returned: true, want: Conflict},
		{stored: "place mark", want: Conflict}, {stored: "place mark parent set", want: New},
	} {
		claim := Claim{
			Message: "message", Work: "work", Place: "place", PlaceMark: "mark", StepMark: "step", Sets: []SetMarks{{"parent", "set"}},
			hasReturned: c.returned, HasConsent: c.consent, IsUndo: c.undoing,
		}
		stored := storedKeys(strings.Fields(c.stored)...)
		got := fmt.Sprint(claim.Judge(stored), claim.UndoneKeys(stored, false), claim.UndoneKeys(stored, true))
		want := fmt.Sprint(c.want, " [] []")
		if c.want == Redelivery || c.want == Repeat || c.want == Unverified {
			want = fmt.Sprint(c.want, " [message work place mark step] [message work]")
		}
		if got != want || c.want.Applies() != (c.want == New || c.want == Override) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// emit runs one step on the input, and returns the lineages and claims of its outputs.
func emit(t *testing.T, input Lineage, queue string, payloads ...string) (lineages []Lineage, claims []Claim) {
	outputs := NewOutputs(input, Output{Payload: json.RawMessage("null")}, "g", "g:first", "")
	var ids []string
	for _, payload := range payloads {
		ids = append(ids, outputs.Add(Output{Queue: queue, Partition: "p", Payload: json.RawMessage(payload)}))
	}
	labels, err := outputs.Finish()
	if err != nil {
		t.Fatal(err)
	}
	for i, id := range ids {
		lineage, claim := Read("", queue, "p", id, labels[id][Header]), Claim{Message: id}
		claim.AddIdentity(lineage, payloads[i], func(key string) string { return key })
		lineages, claims = append(lineages, lineage), append(claims, claim)
	}
	return lineages, claims
}

func TestARepeatedStepIsRecognizedByItsOutputs(t *testing.T) {
	for _, c := range []struct {
		first, second string
		want          Verdict
	}{{"1", "1", Repeat}, {"1", "2", Conflict}, {"1 2", "2 1", Repeat}, {"1 1", "1 1", Repeat}, {"1 2", "3 4", Conflict}, {"1", "2 3", Conflict}} {
		var keys []string
		_, first := emit(t, Read("", "a", "p", "id", ""), "b", strings.Fields(c.first)...)
		for _, claim := range first {
			if got := claim.Judge(storedKeys(keys...)); got != New {
				t.Errorf("%+v: a first output has verdict %d", c, got)
			}
			keys = append(keys, claim.Message, claim.Work, claim.Place, claim.PlaceMark, claim.StepMark)
			for _, set := range claim.Sets {
				keys = append(keys, set.Step, set.Set)
			}
		}
		_, second := emit(t, Read("", "a", "p", "id", ""), "b", strings.Fields(c.second)...)
		for _, claim := range second {
			if got := claim.Judge(storedKeys(keys...)); got != c.want {
				t.Errorf("%+v: got verdict %d", c, got)
			}
		}
	}
}

func TestAChainHasReturnedOnceItRevisitsAQueueOrFillsItsTrail(t *testing.T) {
	for chain, want := range map[string]bool{"bc": false, "ba": true, "bac": true, "bcdefghi": false, "bcdefghij": true} {
		lineages, claims := []Lineage{Read("", "a", "p", "id", "")}, []Claim(nil)
		for _, queue := range chain {
			lineages, claims = emit(t, lineages[0], string(queue), "1")
		}
		if claims[0].hasReturned != want {
			t.Errorf("%s: want %v", chain, want)
		}
	}
}

func TestContentHasOneCanonicalForm(t *testing.T) {
	headers := map[string]string{"h": "v", Header: "x", "traceparent": "x", "tracestate": "x", "baggage": "x"}
	got, err := Content(json.RawMessage(`{"b":[true,false,null,-0,1.0,9007199254740992],"a":"é"}`), headers, "id")
	if err != nil || got != Digest("a3:o2:s1:as2:és1:ba6:tfnd0000000000000000d3ff0000000000000i9007199254740992:o1:s1:hs1:vs2:id") {
		t.Error(got, err)
	}
}

func TestLabelsAreOmittedForAWholeSetAtTheHeaderLimits(t *testing.T) {
	for extra, want := range []int{2, 0} {
		many := map[string]string{}
		for i := range 63 + extra {
			many[fmt.Sprint(i)] = ""
		}
		large := map[string]string{"h": strings.Repeat("x", maxHeaderBytes-len(Header)-12+extra)}
		for _, headers := range []map[string]string{many, large} {
			labels := Labels{}
			if labels.add([]Output{{id: "a"}, {id: "b", Headers: headers}}, "", []string{"", ""}); len(labels) != want {
				t.Errorf("%d headers: got %d labels, want %d", len(headers), len(labels), want)
			}
		}
	}
}

func TestOnlyADelayedOutputThatClosesALoopGetsANewIdentity(t *testing.T) {
	for _, c := range []struct {
		queue, payload string
		delayed, want  bool
	}{{"a", "1", true, true}, {"a", "1", false, false}, {"a", "2", true, false}, {"b", "1", true, false}, {"visited", "2", true, true}} {
		identity := func() string {
			outputs := NewOutputs(Lineage{queue: "a", trail: []string{delayMark("a", "visited")}}, Output{Payload: []byte("1")}, "g", "key", "")
			return stepOutput.find(outputs.Add(Output{Queue: c.queue, Payload: []byte(c.payload), Delayed: c.delayed}))
		}
		if first, second := identity(), identity(); (first != second) != c.want {
			t.Errorf("%+v: got %s and %s", c, first, second)
		}
	}
}

func TestATrailKeepsItsLatestDelays(t *testing.T) {
	for count, want := range map[int]string{15: "17 0", 16: "17 +"} {
		var trail []string
		for i := range count {
			trail = append(trail, fmt.Sprint(i))
		}
		trail = extendTrail(trail, "a", &Output{Queue: "b", Delayed: true})
		if got := fmt.Sprint(len(trail), " ", trail[0]); got != want || trail[len(trail)-1] != delayMark("a", "b") {
			t.Errorf("%d delays: got %v", count, trail)
		}
	}
}

func TestATimerRunHasAnIdentityAndACopiedHeaderHasNone(t *testing.T) {
	const due = "@2030-01-01T00:00:00.000000Z"
	for id, want := range map[string]string{"00000000-0000-7000-8000-000000000000" + due: "true true", "name" + due: "false true", "name": "false false"} {
		lineage := Read("", "q", "p", id, shortDigest("other")+":family:::")
		if got := fmt.Sprint(lineage.Origin != "", lineage.Family != ""); got != want || Read("", "q", "p/"+id, id, "").Family != lineage.Family {
			t.Errorf("%s: got %+v", id, lineage)
		}
	}
}

func TestTheRunsOfTwoTenantsTimersAreDifferentWork(t *testing.T) {
	const id = "daily@2027-01-01T09:00:00.000000Z"
	if Read("a", "q", "p", id, "").Family == Read("b", "q", "p", id, "").Family {
		t.Error("both runs have one family")
	}
}
