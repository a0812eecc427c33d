package strictjson

import (
	"bytes"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
)

var hasWarned atomic.Bool

func significantDigits(literal string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(literal), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}

// hasLongFraction reports whether a float64 may round a fraction. Digits inside a string can count too.
func hasLongFraction(text []byte) bool {
	for end := 0; end < len(text); end++ {
		start := end
		for end < len(text) && (text[end] >= '0' && text[end] <= '9' || end > start && strings.IndexByte(".eE+-", text[end]) >= 0) {
			end++
		}
		if end-start <= exactDigits || !startsValue(text, start) || !bytes.ContainsAny(text[start:end], ".eE") {
			continue
		}
		literal := string(text[start:end])
		number, err := strconv.ParseFloat(literal, 64)
		if err == nil && significantDigits(literal) != significantDigits(strconv.FormatFloat(number, 'e', -1, 64)) {
			return true
		}
	}
	return false
}

func startsValue(text []byte, start int) bool {
	return start == 0 || strings.IndexByte(":,[- \t\r\n", text[start-1]) >= 0
}

// An error would reject measurements, for which a program declares a float on purpose.
func warnIfRounded(path, sent, kept string) {
	if len(sent) > exactDigits && significantDigits(sent) != significantDigits(kept) && !hasWarned.Swap(true) {
		slog.Warn("queen: a received fraction has more digits than its field holds, so the program sees and copies a rounded value; declare it as json.Number", "path", path)
	}
}
