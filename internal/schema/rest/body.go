package rest

import (
	"bytes"
	"io"
	"runtime/debug"

	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/state"
)

const (
	// maxBodyBytes leaves room for the largest schema in quotes or in base64.
	maxBodyBytes = 16 << 20
	// maxBodyTokens leaves room for the most references. Each token can take tokenBytes when it is decoded.
	maxBodyTokens = 10 * format.MaxReferences
	tokenBytes    = 64
	// bodyCopies is how often a body can be in memory while it is read, decoded and forwarded.
	bodyCopies = 8
	// bodyBudget bounds the memory of all bodies together, if the process has enough.
	bodyBudget = 4 * bodyCopies * maxBodyBytes
	// smallBody is read without a turn, so that slow senders of large bodies cannot hold up ordinary requests. The limit on
	// connections bounds those bodies.
	smallBody = 16 << 10
)

// bodyLimits returns the memory for all bodies, and the size of the largest.
func bodyLimits() (budget, largest int) {
	budget = int(min(bodyBudget, debug.SetMemoryLimit(-1)/8)) // a negative value only reads the limit
	return budget, min(maxBodyBytes, budget/bodyCopies)
}

// readBody returns the body, and holds the memory that it will take until the request ends.
func (c *call) readBody() ([]byte, error) {
	r, limit := c.request, c.server.largestBody
	tooLarge := func() error {
		return state.Errorf(state.TooLarge, "The request is larger than the limit of %d bytes or %d JSON values.", limit, maxBodyTokens)
	}
	switch {
	case r.Body == nil:
		return nil, nil
	case r.ContentLength > int64(limit):
		return nil, tooLarge()
	}
	var body bytes.Buffer
	body.Grow(int(min(max(r.ContentLength, 0), smallBody)) + bytes.MinRead)
	_, err := body.ReadFrom(io.LimitReader(r.Body, smallBody))
	if err == nil && (body.Len() == smallBody || jsontree.Tokens(body.Bytes())*tokenBytes > smallBody) {
		size := int(r.ContentLength)
		if size <= 0 {
			size = limit
		}
		release, busy := c.server.bodies.Acquire(c.ctx, c.who.Host, bodyCopies*size+tokenBytes*min(size, maxBodyTokens), nil)
		if busy != nil {
			return nil, state.Errorf(state.Unavailable, "Too many large requests are under way. Try again.")
		}
		c.release = release
		_, err = body.ReadFrom(io.LimitReader(r.Body, int64(limit+1-smallBody)))
	}
	switch {
	case err != nil:
		return nil, state.Errorf(state.BadRequest, "The body cannot be read: %v.", err)
	case body.Len() > limit || jsontree.Tokens(body.Bytes()) > maxBodyTokens:
		return nil, tooLarge()
	}
	return body.Bytes(), nil
}
