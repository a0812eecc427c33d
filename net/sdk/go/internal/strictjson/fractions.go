package strictjson

import (
	"bytes"
	"strings"
)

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

// isRounded reports whether a number has lost digits that no float64 could have had.
func isRounded(sent, kept string) bool {
	return len(significantDigits(sent)) > printedDigits && significantDigits(sent) != significantDigits(kept)
}
