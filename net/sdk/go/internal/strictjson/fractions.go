package strictjson

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
)

var hasWarned atomic.Bool

func significantDigits(literal string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(literal), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}

// printedDigits is the most significant digits with which a float64 is printed.
const printedDigits = 17

// hasLongFraction reports whether a fraction has more digits than a printed float64. Digits inside a string can count too.
func hasLongFraction(text []byte) bool {
	for end := 0; ; {
		distance := bytes.IndexByte(text[end:], '.')
		if distance < 0 {
			return false
		}
		start := end + distance
		end = start + 1
		for start > 0 && isDigit(text[start-1]) {
			start--
		}
		for end < len(text) && isDigit(text[end]) {
			end++
		}
		if end-start > printedDigits+1 && startsValue(text, start) {
			digits := bytes.Trim(text[start:end], "0.")
			if len(digits)-bytes.Count(digits, []byte(".")) > printedDigits {
				return true
			}
		}
	}
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func startsValue(text []byte, start int) bool {
	return start == 0 || strings.IndexByte(":,[- \t\r\n", text[start-1]) >= 0
}

// An error would reject measurements, for which a program declares a float on purpose.
func warnIfRounded(path, sent, kept string) {
	if len(significantDigits(sent)) > printedDigits && significantDigits(sent) != significantDigits(kept) && !hasWarned.Swap(true) {
		slog.Warn("queen: a received fraction has more digits than its field holds, so the program sees and copies a rounded value; declare it as json.Number", "path", path)
	}
}
