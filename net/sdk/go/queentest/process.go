package queentest

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

var portLine = regexp.MustCompile(`(?m)^PORT=(\d+)\n`)

// supervisor runs a program until its own input ends. That also happens when a test binary panics
// or times out, and so runs no cleanup.
const supervisor = `exec 3<&0; { read -r _ <&3; kill -KILL $$; } & exec "$0" "$@"`

// startProcess runs queend on loopback until the test ends, and returns the port that it has chosen.
func startProcess(t testing.TB, environment, forkArguments []string) string {
	t.Helper()
	program, err := exec.LookPath(cmp.Or(os.Getenv("QUEEND"), "queend"))
	if err != nil {
		t.Fatalf("queentest: %v; set QUEEND to the broker's path", err)
	}
	directory := t.TempDir()
	log, err := os.Create(filepath.Join(directory, "log"))
	must(t, err)
	defer log.Close()
	output := func() []byte {
		text, err := os.ReadFile(log.Name())
		must(t, err)
		return text
	}
	command := exec.Command("/bin/sh", append([]string{"-c", supervisor, program}, forkArguments...)...)
	command.Stdout, command.Stderr = log, log
	command.Env = append(environment, "PORT=0", "QUEEN_BIND_ADDR=127.0.0.1", "QUEEN_RAFT_DIR="+filepath.Join(directory, "data"))
	input, err := command.StdinPipe()
	must(t, err)
	must(t, command.Start())
	exited := make(chan error, 1)
	go func() { exited <- command.Wait() }()
	t.Cleanup(func() {
		if len(exited) > 0 {
			t.Errorf("queentest: the broker exited early: %v\n%s", <-exited, output())
			return
		}
		input.Close()
		<-exited
	})
	timeout := time.Minute
	if forkArguments != nil {
		timeout = time.Hour // A fork first restores its archive.
	}
	for deadline := time.Now().Add(timeout); len(exited) == 0 && time.Now().Before(deadline); time.Sleep(pollInterval) {
		if match := portLine.FindSubmatch(output()); match != nil {
			return string(match[1])
		}
	}
	t.Fatalf("queentest: %s did not start:\n%s", program, output())
	return ""
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("queentest: %v", err)
	}
}
