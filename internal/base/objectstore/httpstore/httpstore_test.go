package httpstore

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/objectstore"
)

// issuer is a token service without a network. It answers after a second, and numbers its tokens.
type issuer struct{ status, requests atomic.Int32 }

func (i *issuer) RoundTrip(*http.Request) (*http.Response, error) {
	i.requests.Add(1)
	time.Sleep(time.Second)
	return &http.Response{StatusCode: int(i.status.Load()), Body: http.NoBody}, nil
}

func (i *issuer) fetch(_ context.Context, client *http.Client) (Token, error) {
	resp, _ := client.Transport.RoundTrip(nil)
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return Token{}, errors.New("you sent eyJhbGciOiJSUzI1NiJ9.e30.c2ln")
	}
	return Token{Value: strconv.Itoa(int(i.requests.Load())), Expiry: time.Now().Add(time.Hour)}, nil
}

func TestTokensOutlastAShortOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := new(issuer)
		tokens := Tokens{Fetch: service.fetch, Transport: service}
		authorize := func(status int32) string {
			service.status.Store(status)
			req := &http.Request{Header: http.Header{}}
			if err := tokens.Authorize(req); err != nil {
				return err.Error()
			}
			return req.Header.Get("Authorization")
		}
		var requests sync.WaitGroup
		for range 50 {
			requests.Go(func() { assert.Equal(t, "Bearer 1", authorize(200)) })
		}
		requests.Wait()

		time.Sleep(57 * time.Minute)
		began := time.Now()
		require.Equal(t, "Bearer 1", authorize(503))
		require.Zero(t, time.Since(began), "the renewal runs in the background")
		time.Sleep(2 * time.Second)
		require.Equal(t, "Bearer 1", authorize(503))

		time.Sleep(3 * time.Minute)
		require.Equal(t, "the bucket is unavailable: no access token: you sent [hidden]", authorize(503))
		require.Equal(t, "the bucket denied access: no access token: you sent [hidden]", authorize(401))
		require.Equal(t, "Bearer 5", authorize(200))
		tokens.Discard()
		require.Equal(t, "Bearer 6", authorize(200))
	})
}

// flaky fails the first deletion of every key that ends in 0.
type flaky struct {
	objectstore.Store
	seen     sync.Map
	requests atomic.Int32
}

func (f *flaky) Delete(ctx context.Context, keys []string) error {
	return DeleteEach(ctx, keys, func(key string) error {
		f.requests.Add(1)
		if _, again := f.seen.LoadOrStore(key, true); !again && key[len(key)-1] == '0' {
			return objectstore.ErrUnavailable
		}
		return nil
	})
}

func TestOnlyFailedDeletionsAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, keys := new(flaky), make([]string, 1000)
		for i := range keys {
			keys[i] = strconv.Itoa(i)
		}
		require.NoError(t, objectstore.Retry(s, &loop.Group{}).Delete(t.Context(), keys))
		require.EqualValues(t, 1100, s.requests.Load())
	})
}
