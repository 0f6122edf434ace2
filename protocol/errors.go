package protocol

import (
	"context"
	"errors"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
)

// CodeOf returns Kafka's error code for an error: 0 for nil, that of the first *kerr.Error in its chain,
// REQUEST_TIMED_OUT for an expired or cancelled context, and UNKNOWN_SERVER_ERROR for anything else.
func CodeOf(err error) int16 {
	if err == nil {
		return 0 // before ke, which is allocated
	}
	var ke *kerr.Error
	switch {
	case errors.As(err, &ke):
		return ke.Code
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return kerr.RequestTimedOut.Code
	default:
		return kerr.UnknownServerError.Code
	}
}

// MessageOf returns the error message for an answer, or nil for nil. It drops the text of the wrapped code, which the client
// already knows. For a bare code it returns the code's description.
func MessageOf(err error) *string {
	if err == nil {
		return nil
	}
	text := err.Error()
	var ke *kerr.Error
	if errors.As(err, &ke) {
		if text == ke.Error() {
			return description(ke)
		}
		if suffix := ": " + ke.Error(); len(text) > len(suffix) && text[len(text)-len(suffix):] == suffix {
			text = text[:len(text)-len(suffix)]
		}
	}
	text = Truncate(text)
	return &text
}

// TruncationMark ends a string that Truncate has shortened.
const TruncationMark = "...(truncated)"

// Truncate shortens a string of more than MaxStringBytes, so that clients can read it. It splits no character.
func Truncate(s string) string {
	if len(s) <= MaxStringBytes {
		return s
	}
	end := MaxStringBytes - len(TruncationMark)
	for lowest := end - utf8.UTFMax; end > lowest && !utf8.RuneStart(s[end]); {
		end--
	}
	return s[:end] + TruncationMark
}

// description returns Kafka's text for an error code. kerr has other words for two codes.
func description(e *kerr.Error) *string {
	switch e.Code {
	case kerr.TopicAuthorizationFailed.Code:
		return new("Topic authorization failed.")
	case kerr.GroupAuthorizationFailed.Code:
		return new("Group authorization failed.")
	}
	return &e.Description
}
