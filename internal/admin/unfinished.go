package admin

// UnfinishedError ends the wait for a change that has begun. A user needs its advice even after interrupting the command.
type UnfinishedError struct {
	Err    error
	Advice string
}

func (e *UnfinishedError) Error() string { return e.Err.Error() + "; " + e.Advice }

func (e *UnfinishedError) Unwrap() error { return e.Err }
