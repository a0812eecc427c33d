package queen

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestTurnsAreGrantedInOrderOfArrival(t *testing.T) {
	var table turnTable
	a, b := keyID{"n", "a"}, keyID{"n", "b"}
	turns := []*turn{table.request([]keyID{a}), table.request([]keyID{b}), table.request([]keyID{a, b}), table.request([]keyID{b}), table.request([]keyID{b})}
	for _, c := range []struct {
		release int
		granted string
	}{{3, "[0 1]"}, {0, "[0 1]"}, {1, "[0 1 2]"}, {2, "[0 1 2 4]"}} {
		table.release(turns[c.release])
		var granted []int
		for i, turn := range turns {
			select {
			case <-turn.granted:
				granted = append(granted, i)
			default:
			}
		}
		prints(t, granted, c.granted)
	}
	prints(t, []bool{table.isTaken(a), table.isTaken(b)}, "[false true]")
}

func TestConflictsSelectTheKeysToClaim(t *testing.T) {
	c := contention{session: &session{client: new(Client)}}
	a, b, marker := keyID{"n", "a"}, keyID{"n", "b"}, markerID("g", "fact")
	c.recordConflict(conflict{marker, false})
	c.recordConflict(conflict{a, true})
	prints(t, []any{c.conflicts, c.wanted}, "[2 [n/a]]")
	c.recordConflict(conflict{b, false})
	c.recordConflict(conflict{b, false})
	prints(t, []any{c.conflicts, c.wanted}, "[4 [n/a n/b]]")
	c.recordCommit(&commitPlan{body: transactionBody{KV: []kvOp{{keyID: b}}}})
	prints(t, []any{c.conflicts, c.wanted, claimID(b)}, "[0 [n/b] queen-claims/n/b]")
	c.claims = map[keyID]int64{claimID(b): 1}
	prints(t, []bool{c.checksClaim(a), c.checksClaim(b), c.checksClaim(marker)}, "[true false false]")
	turn := c.session.client.turns.request([]keyID{a})
	prints(t, []bool{c.takenByOther(a), c.takenByOther(b)}, "[true false]")
	c.turn, c.claims = turn, nil
	prints(t, c.takenByOther(a), "false")
	c.release()
	prints(t, c.takenByOther(a), "false")
}

func TestAClaimOutlastsTheLongestHandler(t *testing.T) {
	bodies := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
		io.WriteString(w, `{"results":[{"op":"put","version":7}]}`)
	}))
	defer server.Close()
	client, err := NewClient([]string{server.URL})
	prints(t, err, "<nil>")
	defer client.Close()
	c := contention{
		session: &session{client: SkipLevelCheck(client), halted: t.Context(), emit: func(Event) {}},
		wanted:  []keyID{{"n", "a"}}, conflicts: 2, longestRun: 3 * time.Second,
	}
	c.acquire(t.Context())
	prints(t, c.claims, "map[queen-claims/n/a:7]")
	if len(bodies) > 0 {
		prints(t, <-bodies, `{"operations":[{"op":"putIfAbsent","ns":"queen-claims","key":"n/a","ttlSeconds":9,"value":true,"required":true}]}`)
	}
}

func TestOnlyARepeatedExpiryMakesASuspect(t *testing.T) {
	var history expiryHistory
	for i, c := range []struct {
		expired        bool
		attempt, limit int
		offset         int64
		want           bool
	}{
		{false, 9, 3, 0, false}, {true, 2, 0, 0, false}, {true, 2, 3, 0, true}, {true, 2, 4, 0, false},
		{true, 3, 4, 1, false}, {true, 4, 4, 1, true}, {true, 6, 4, 2, true}, {true, 3, 4, 2, true},
	} {
		if history.isSuspect(&Delivery{AfterExpiry: c.expired, DeliveryAttempt: c.attempt, Offset: c.offset}, c.limit) != c.want {
			t.Errorf("row %d: want %v", i, c.want)
		}
	}
}

func TestTheQuarantineHoldsOneSuspectAndPausesPops(t *testing.T) {
	var q quarantine
	stay := q.enter()
	prints(t, []bool{q.isQuiet(), q.pause() != nil, q.enter() == nil, q.isQuiet()}, "[true true true false]")
	q.handedBack()
	q.start(t.Context(), stay)
	q.resume(stay, false)
	prints(t, []bool{q.pause() == nil, q.enter() == nil}, "[true true]")
	q.leave(stay)
	prints(t, q.enter() != nil, "true")
	q.resume(stay, true)
	prints(t, q.pause() != nil, "true")
}

func TestASuspectWaitsOnlyForRecentPops(t *testing.T) {
	for age, want := range map[time.Duration]string{popTime: "true", -time.Hour: "false"} {
		q := quarantine{pops: map[*time.Time]bool{pointer(time.Now().Add(-age)): true}}
		prints(t, q.isQuiet(), want)
		untrack := q.trackPop()
		prints(t, len(q.pops), "2")
		untrack()
		prints(t, len(q.pops), "1")
	}
}
