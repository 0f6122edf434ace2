package memory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/semaphore"
)

var (
	// ErrExceeded is matched by the error for work that needs more than the whole budget.
	ErrExceeded = errors.New("give the broker more memory, or raise schema.registry.parse.max.bytes")
	// ErrBusy means that other work holds the memory.
	ErrBusy = errors.New("other requests are using the memory for schemas")
)

// chunk is the least that an account takes from its budget, so that most charges need no shared lock.
const chunk = 64 << 10

// Budget is the memory that all work on schemas shares. It is safe for concurrent use. A nil Budget has no limit.
type Budget struct {
	size int64
	free *semaphore.Weighted
}

// NewBudget returns a budget of that many bytes.
func NewBudget(size int64) *Budget { return &Budget{size, semaphore.NewWeighted(size)} }

// Open returns an account, which the caller must close.
func (b *Budget) Open() *Account {
	if b == nil {
		return nil
	}
	return &Account{share: &share{budget: b}}
}

// Do calls work, which must have no side effects, until none of its charges fails for lack of free memory.
func (b *Budget) Do(ctx context.Context, work func(*Account) error) error {
	if b == nil {
		return work(nil)
	}
	for reserved := int64(0); ; {
		a := &Account{share: &share{budget: b, held: reserved}}
		err := a.run(work)
		if !errors.Is(a.Err(), ErrBusy) {
			return cmp.Or(a.Err(), err)
		}
		reserved = min(2*a.wanted, b.size) // doubling bounds the attempts
		if b.free.Acquire(ctx, reserved) != nil {
			return ErrBusy
		}
	}
}

// share is what an account and its parts hold of the budget.
type share struct {
	budget *Budget

	mu sync.Mutex
	// wanted is the highest total that was refused, and err the first refusal.
	held, used, wanted int64
	err                error
}

// Account counts the memory of one piece of work. It is safe for concurrent use. A nil Account allows everything.
type Account struct {
	*share
	isPart  bool
	charged int64
}

func (a *Account) run(work func(*Account) error) error {
	defer a.Close()
	return work(a)
}

// Part returns an account for memory that is needed for a shorter time. The caller must close it before a.
func (a *Account) Part() *Account {
	if a == nil {
		return nil
	}
	return &Account{share: a.share, isPart: true}
}

// Charge counts bytes until the account is closed. The error is ErrBusy, or matches ErrExceeded.
func (a *Account) Charge(bytes int64) (err error) {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	total := a.used + bytes
	switch next := min(total+chunk, a.budget.size); {
	case total <= a.held:
	case total > a.budget.size:
		err = fmt.Errorf("it needs an estimated %d MiB of memory or more, and %d MiB are allowed: %w", total>>20+1, a.budget.size>>20, ErrExceeded)
	case a.budget.free.TryAcquire(next - a.held):
		a.held = next
	default:
		err = ErrBusy
	}
	if err != nil {
		a.wanted, a.err = max(a.wanted, total), cmp.Or(a.err, err)
		return err
	}
	a.used, a.charged = total, a.charged+bytes
	return nil
}

// Err returns the first error of a charge, on the account or on any of its parts.
func (a *Account) Err() error {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err
}

// Close takes the charges back. What a part has used stays with its account, for the next part.
func (a *Account) Close() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.used, a.charged = a.used-a.charged, 0
	if !a.isPart && a.held > 0 {
		a.budget.free.Release(a.held)
		a.held = 0
	}
}
