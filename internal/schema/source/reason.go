package source

import (
	"errors"
	"fmt"
	"strings"
)

// Reason says why a reader cannot read a part of a writer's record.
type Reason struct {
	// Path leads from the type that was compared to that part, as in ".address.lines[]".
	Path string
	Text string
}

// Because returns a list of one reason.
func Because(format string, args ...any) []Reason {
	return []Reason{{Text: fmt.Sprintf(format, args...)}}
}

// Add appends the reasons that were found at step, up to MaxReasons in all. It does not change either list.
func Add(reasons []Reason, step string, found []Reason) []Reason {
	reasons = reasons[:len(reasons):len(reasons)]
	for _, reason := range found[:min(len(found), max(MaxReasons-len(reasons), 0))] {
		reason.Path = Shorten(step) + reason.Path
		// The end of a very long path says more than its beginning.
		if excess := len(reason.Path) - 500; excess > 0 {
			reason.Path = "..." + strings.ToValidUTF8(reason.Path[excess+3:], "")
		}
		reasons = append(reasons, reason)
	}
	return reasons
}

// Sentences returns each distinct reason with its path, which begins with root.
func Sentences(root string, reasons []Reason) (sentences []string) {
	seen := map[Reason]bool{}
	for _, reason := range reasons {
		sentence := reason.Text
		if path := strings.TrimPrefix(root+reason.Path, "."); path != "" {
			sentence = path + ": " + sentence
		}
		if !seen[reason] {
			sentences = append(sentences, sentence)
		}
		seen[reason] = true
	}
	return sentences
}

// Bytes estimates the memory of a list of reasons.
func Bytes(reasons []Reason) (size int64) {
	for _, reason := range reasons {
		size += int64(64 + len(reason.Path) + len(reason.Text))
	}
	return size
}

// FieldError returns the first reason why a document is refused, or nil.
func FieldError(reasons []Reason) error {
	switch {
	case len(reasons) == 0:
		return nil
	case reasons[0].Path == "":
		return errors.New(reasons[0].Text)
	}
	return errors.New("field " + Sentences("", reasons)[0])
}
