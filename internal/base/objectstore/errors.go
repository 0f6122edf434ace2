package objectstore

import (
	"errors"
	"fmt"
)

// The errors of a store wrap one of these, or the error of the context, or that of the Body.
var (
	// ErrNotFound means that the store works and does not have the object.
	ErrNotFound = errors.New("the object does not exist")
	// ErrPrecondition means that the condition of a Put did not hold, and that the Put changed nothing.
	ErrPrecondition = errors.New("the object was changed by another writer")
	// ErrOutcomeUnknown means that a Put may have been applied, or may still be applied later. Read the object to find out.
	ErrOutcomeUnknown = errors.New("it is unknown whether the write has reached the bucket")
	// ErrUnavailable means that the store cannot be reached, is overloaded or is not open yet. Try again later. A Put
	// that fails with it was not applied, unless the error is also ErrOutcomeUnknown.
	ErrUnavailable = errors.New("the bucket is unavailable")
	// ErrThrottled means that the store refused a request because of a rate limit.
	ErrThrottled = fmt.Errorf("%w because of a rate limit", ErrUnavailable)
	// ErrDenied means that the credentials are missing or wrong, or lack a permission.
	ErrDenied = errors.New("the bucket denied access")
	// ErrSettings means that the store does not accept a request with the configured encryption, class or checksum.
	ErrSettings = fmt.Errorf("%w with these settings", ErrDenied)
	// ErrArchived means that the object exists, and that an operator must bring it back before it can be read.
	ErrArchived = errors.New("the object is archived")
	// ErrNoBucket means that the bucket or the directory does not exist.
	ErrNoBucket = errors.New("the bucket does not exist")
	// ErrRange means that a range starts beyond the end of the object.
	ErrRange = errors.New("the range is outside the object")
	// ErrBadKey means that a key or a prefix is malformed.
	ErrBadKey = errors.New("invalid object key")
)

// PartialDeleteError is the error of a Delete that knows which of its objects may still exist.
type PartialDeleteError struct {
	Left  []string
	Cause error
}

func (e *PartialDeleteError) Error() string { return e.Cause.Error() }

func (e *PartialDeleteError) Unwrap() error { return e.Cause }

// NotApplied reports whether a Put that failed with err is certain to have changed nothing, now or later.
func NotApplied(err error) bool {
	if errors.Is(err, ErrOutcomeUnknown) {
		return false
	}
	for _, refusal := range []error{ErrPrecondition, ErrUnavailable, ErrDenied, ErrNoBucket, ErrBadKey} {
		if errors.Is(err, refusal) {
			return true
		}
	}
	return false
}
