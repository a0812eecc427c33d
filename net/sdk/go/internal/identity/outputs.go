package identity

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	maxPathLength = 9
	// The broker's default limits.
	maxHeaders, maxHeaderBytes = 64, 8192
)

var (
	counter      atomic.Uint32
	counterStart = rand.Uint32()
)

// An Output is a message that a step emits.
type Output struct {
	Queue, Partition string
	Payload          json.RawMessage
	Headers          map[string]string
	Delayed          bool
	Redelivered      bool   // only for the step's input
	Timeline         string // only for the step's input

	id          string
	trail       []string
	startsRound bool
}

// Outputs gives the messages of one step their identities.
type Outputs struct {
	stableKey, familyKey string
	input                Lineage
	message              Output // the payload and headers of the input
	byDestination        map[string][]Output
}

// NewOutputs takes the step's input, its consumer group, its key, and the suffix of a dead-letter hook.
func NewOutputs(input Lineage, message Output, group, key, suffix string) *Outputs {
	stableKey, familyKey := key, key
	if input.Origin != "" {
		stableKey = group + ":" + input.Origin
	}
	if input.Family != "" {
		if familyKey = group + ":" + input.Family; len(input.path) > 1 {
			familyKey += ":set"
		}
	}
	return &Outputs{stableKey + suffix, familyKey + suffix, input, message, map[string][]Output{}}
}

func randomKey() string { return fmt.Sprint(rand.Uint64(), rand.Uint64()) }

func identityAt(key, destination string, position int) string {
	digits := hex.EncodeToString(hash(key, destination, strconv.Itoa(position)))
	return digits[:3] + "-8" + digits[3:6] + "-b5e" + digits[6:7] + "-" + digits[7:19]
}

// closesLoop reports whether a delayed message repeats an earlier delay of its chain, or the step's input.
func (o *Outputs) closesLoop(output *Output) bool {
	if len(o.input.trail) > 0 && slices.Contains(o.input.trail, delayMark(o.input.queue, output.Queue)) {
		return true
	}
	if output.Queue != o.input.queue {
		return false
	}
	// Unreadable content proves no loop, so the inbox reports a repeat of it as a conflict.
	sent, sentErr := Content(output.Payload, output.Headers, "")
	received, receivedErr := Content(o.message.Payload, o.message.Headers, "")
	return sentErr == nil && receivedErr == nil && sent == received
}

// Add returns a transaction id whose prefix is new each time, because a duplicate would roll back
// a step after a seek.
func (o *Outputs) Add(output Output) string {
	output.startsRound = output.Delayed && o.closesLoop(&output)
	key, destination := o.stableKey, output.Queue+"\x00"+output.Partition
	if output.startsRound {
		key = randomKey()
	}
	nonce := fmt.Sprintf("%05x%04x", time.Now().Unix()&0xfffff, uint16(counterStart+counter.Add(1)))
	output.id = nonce[:8] + "-" + nonce[8:] + identityAt(key, destination, len(o.byDestination[destination]))
	o.byDestination[destination] = append(o.byDestination[destination], output)
	return output.id
}

// Labels holds the new headers of messages, by transaction id.
type Labels map[string]map[string]string

// labelRounds keeps the inbox from applying both copies of a round after a seek, which leaves the
// first in place. Any redelivery may be due to a seek. If it was a retry instead, and a restore repeats
// the step, the only copy of the round becomes a conflict, which an operator resolves.
func (o *Outputs) labelRounds(labels Labels, rounds []Output, destination string) {
	family, sets := identityAt(o.stableKey+":round", destination, 0), Digest("first")
	if o.message.Redelivered {
		sets = Digest(randomKey())
	}
	// Only a restore removes a round, so two copies in one timeline conflict.
	if o.message.Timeline != "" {
		sets += "." + Digest(o.message.Timeline) + "." + Digest(randomKey())
	}
	for _, round := range rounds {
		labels.add([]Output{round}, family, []string{"." + sets + "." + Digest(randomKey()) + ":"})
	}
}

// Finish labels each message with its lineage.
func (o *Outputs) Finish() (Labels, error) {
	labels, trail := Labels{}, o.input.trail
	for destination, outputs := range o.byDestination {
		for i := range outputs {
			output := &outputs[i]
			if output.startsRound {
				output.trail = delayMarks(trail)
			} else {
				output.trail = extendTrail(trail, o.input.queue, output)
			}
		}
		hasChildID := o.input.childID != "" && outputs[0].Partition == o.input.childID
		if len(outputs) == 1 && !outputs[0].startsRound && o.familyKey == o.stableKey && !hasChildID {
			labels.add(outputs, "", []string{":"})
			continue
		}
		var members, rounds []Output
		for _, output := range outputs {
			if !output.startsRound {
				members = append(members, output)
			} else {
				rounds = append(rounds, output)
			}
		}
		if len(rounds) > 0 {
			o.labelRounds(labels, rounds, destination)
		}
		locations, err := locate(members, o.familyKey, o.input.path)
		if err != nil {
			return nil, err
		}
		family := identityAt(o.familyKey, destination, 0)
		if hasChildID {
			family = childMark(o.input.childID) + Digest(o.familyKey, outputs[0].Queue)[:17]
		}
		labels.add(members, family, locations)
	}
	return labels, nil
}

// locate returns the <path>:<occurrence> of each output. Equal sets get equal ones, in whatever order.
func locate(outputs []Output, familyKey string, path []string) (locations []string, err error) {
	if len(outputs) < 2 {
		return []string{strings.Join(path, ".") + ":"}, nil
	}
	contents := make([]string, len(outputs))
	for i, output := range outputs {
		if contents[i], err = Content(output.Payload, output.Headers, ""); err != nil {
			return nil, err
		}
	}
	sorted := slices.Sorted(slices.Values(contents))
	set := Digest(familyKey, path[len(path)-1], strings.Join(sorted, ""))
	distinct, counts := slices.Compact(sorted), map[string]int{}
	for _, content := range contents {
		rank, _ := slices.BinarySearch(distinct, content)
		occurrence := strconv.Itoa(counts[content])
		counts[content]++
		own := append(slices.Clip(path), set, Digest(set, strconv.Itoa(rank), occurrence))
		locations = append(locations, strings.Join(own[max(0, len(own)-maxPathLength):], ".")+":"+occurrence)
	}
	return locations, nil
}

// add labels all of the outputs, or none if one has no room for another header.
func (l Labels) add(outputs []Output, family string, locations []string) {
	added := Labels{}
	for i, output := range outputs {
		headers, size := map[string]string{}, 0
		maps.Copy(headers, output.Headers)
		headers[Header] = shortDigest(output.id) + ":" + family + ":" + locations[i] + ":" + strings.Join(output.trail, ".")
		for name, value := range headers {
			size += len(name) + len(value)
		}
		if len(headers) > maxHeaders || size > maxHeaderBytes {
			return
		}
		added[output.id] = headers
	}
	maps.Copy(l, added)
}
