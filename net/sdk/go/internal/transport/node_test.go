package transport

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestOnlyAPlainHTTPOrHTTPSURLIsAccepted(t *testing.T) {
	for url, want := range map[string]string{
		"http://h": "h:http", "https://h/": "h:https h", "http://[::1]:7/p": "[::1]:7",
		"ftp://h": "", "http://:7": "", "http://u@h": "", "http://h:65536": "", "http://h?a": "", "http://h#a": "", "http://a,b": "",
	} {
		got := ""
		if node, err := NewNode(url, nil); err == nil {
			if got = node.address; node.tls != nil {
				got += " " + node.tls.ServerName
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

func TestAConnectionIsReusedOnlyWhileItIsSound(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/close":
			w.Header().Set("Connection", "close")
		case "/hints":
			w.WriteHeader(http.StatusEarlyHints)
		case "/truncate":
			w.Header().Set("Content-Length", "9")
		case "/abort":
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	node, err := NewNode(server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	check := func(target, want string) {
		t.Helper()
		response, err := node.Do(t.Context(), Request{Method: "GET", Target: target, Header: http.Header{}, Timeout: time.Hour})
		got := fmt.Sprint(response.Status)
		if failure := new(Failure); errors.As(err, &failure) {
			got = fmt.Sprint("sent=", failure.Sent, " stale=", failure.Stale)
		}
		if got = fmt.Sprint(got, " idle=", len(node.idle)); got != want {
			t.Fatalf("%s: got %s, want %s", target, got, want)
		}
	}
	check("/abort", "sent=true stale=false idle=0")
	check("/truncate", "sent=true stale=false idle=0")
	check("/hints", "200 idle=1")
	check("/", "200 idle=1")
	spare, err := node.dial(t.Context(), time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	node.putIdle(spare)
	check("/abort", "sent=true stale=true idle=0")
	check("/close", "200 idle=0")
	check("/", "200 idle=1")
	node.idle[0].idleSince = time.Now().Add(-2 * maxIdleTime)
	check("/abort", "sent=true stale=false idle=0")
	check("/", "200 idle=1")
	node.idle[0].tcp.Close()
	node.idle[0].idleSince = time.Now().Add(-2 * time.Second)
	check("/", "200 idle=1")
	node.Close()
	check("/", "200 idle=0")
}
