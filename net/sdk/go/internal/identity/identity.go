// Package identity derives the identities that a repeat of a step reproduces. All SDKs follow
// docs/api/identity.md.
package identity

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

var patterns = []struct {
	marker  string // is cheaper to find than the pattern
	pattern *regexp.Regexp
}{
	{"-b5e", regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]([0-9a-f]{3}-8[0-9a-f]{3}-b5e[0-9a-f]-[0-9a-f]{12})$`)}, // a step's output
	{"6f626f78", regexp.MustCompile(`^([0-9a-f-]{28}6f626f78)$`)},                                             // an outbox row
	{"@", regexp.MustCompile(`^([0-9a-f-]{36}@[0-9T:-]{19}\.[0-9]{6}Z)$`)},                                    // a run of a recurring timer
}

var (
	counter      atomic.Uint32
	counterStart = rand.Uint32()
)

func hash(parts ...string) []byte {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return sum[:]
}

// Digest returns 19 characters that identify the parts.
func Digest(parts ...string) string {
	return base64.RawURLEncoding.EncodeToString(hash(parts...))[:19]
}

// Origin returns what a message shares with its repeats, or "" if its id carries no identity.
func Origin(queue, partition, transactionID string) string {
	for _, kind := range patterns {
		if !strings.Contains(transactionID, kind.marker) {
			continue
		}
		if match := kind.pattern.FindStringSubmatch(transactionID); match != nil {
			return Digest(queue, strings.TrimSuffix(partition, "/"+transactionID), match[1])
		}
	}
	return ""
}

// Outputs generates the transaction id of each message that one step emits.
type Outputs struct {
	stableKey string
	counts    map[string]int
}

// NewOutputs returns the generator for a step.
func NewOutputs(stableKey string) *Outputs { return &Outputs{stableKey, map[string]int{}} }

// Next returns an id whose prefix is new each time, because a duplicate would roll back a step
// after a seek.
func (o *Outputs) Next(queue, partition string) string {
	destination := queue + "\x00" + partition
	digits := hex.EncodeToString(hash(o.stableKey, destination, strconv.Itoa(o.counts[destination])))
	o.counts[destination]++
	nonce := fmt.Sprintf("%05x%04x", time.Now().Unix()&0xfffff, uint16(counterStart+counter.Add(1)))
	return nonce[:8] + "-" + nonce[8:] + digits[:3] + "-8" + digits[3:6] + "-b5e" + digits[6:7] + "-" + digits[7:19]
}
