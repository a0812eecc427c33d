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

// A process is a program that runs until its test ends.
type process struct {
	t      testing.TB
	log    string
	exited chan error
}

func startProcess(t testing.TB, program string, arguments, environment []string) *process {
	t.Helper()
	p := &process{t, filepath.Join(t.TempDir(), "log"), make(chan error, 1)}
	log, err := os.Create(p.log)
	must(t, err)
	defer log.Close()
	command := exec.Command("/bin/sh", append([]string{"-c", supervisor, program}, arguments...)...)
	command.Stdout, command.Stderr, command.Env = log, log, environment
	input, err := command.StdinPipe()
	must(t, err)
	must(t, command.Start())
	go func() { p.exited <- command.Wait() }()
	t.Cleanup(func() {
		if p.hasExited() {
			t.Errorf("queentest: %s exited early: %v\n%s", filepath.Base(program), <-p.exited, p.output())
			return
		}
		input.Close()
		<-p.exited
	})
	return p
}

func (p *process) hasExited() bool { return len(p.exited) > 0 }

func (p *process) output() []byte {
	text, err := os.ReadFile(p.log)
	must(p.t, err)
	return text
}

func brokerProgram(t testing.TB) string {
	t.Helper()
	program, err := exec.LookPath(cmp.Or(os.Getenv("QUEEND"), "queend"))
	if err != nil {
		t.Fatalf("queentest: %v; set QUEEND to the broker's path", err)
	}
	return program
}

// startBroker runs queend on loopback, and returns the port that it has chosen.
func startBroker(t testing.TB, environment, forkArguments []string) string {
	t.Helper()
	program := brokerProgram(t)
	environment = append(environment, "PORT=0", "QUEEN_RAFT_DIR="+filepath.Join(t.TempDir(), "data"))
	broker := startProcess(t, program, forkArguments, environment)
	timeout := time.Minute
	if forkArguments != nil {
		timeout = time.Hour // A fork first restores its archive.
	}
	for deadline := time.Now().Add(timeout); !broker.hasExited() && time.Now().Before(deadline); time.Sleep(pollInterval) {
		if match := portLine.FindSubmatch(broker.output()); match != nil {
			return string(match[1])
		}
	}
	t.Fatalf("queentest: %s did not start:\n%s", program, broker.output())
	return ""
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("queentest: %v", err)
	}
}
