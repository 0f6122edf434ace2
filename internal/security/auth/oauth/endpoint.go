package oauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"

	"github.com/kbroker/kbroker/config"
)

// maxDocumentBytes bounds a key set or a token file.
const maxDocumentBytes = 4 << 20

// Endpoint is a URL of the provider, or a file that stands in for one. It is safe for concurrent use.
type Endpoint struct {
	url    *url.URL
	client *http.Client
}

// NewEndpoint checks an http, https or file URL. The client must have a timeout.
func NewEndpoint(address string, client *http.Client) (Endpoint, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "file" && (u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return Endpoint{}, errors.New("want a URL that begins with https://, http:// or file:/")
	}
	return Endpoint{u, client}, nil
}

// IsFile reports whether the endpoint is a local file.
func (e Endpoint) IsFile() bool { return e.url.Scheme == "file" }

// String returns the URL without the parts that may hold secrets (oauth.O4).
func (e Endpoint) String() string {
	return (&url.URL{Scheme: e.url.Scheme, Opaque: e.url.Opaque, Host: e.url.Host, Path: e.url.Path}).String()
}

// wrap names the endpoint in an error. It drops the full URL that net/http adds.
func (e Endpoint) wrap(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	return fmt.Errorf("%v: %w", e, err)
}

func (e Endpoint) read(ctx context.Context) (string, error) {
	body, err := e.open(ctx)
	if err != nil {
		return "", e.wrap(err)
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, maxDocumentBytes+1))
	if err != nil {
		return "", e.wrap(err)
	}
	if len(data) > maxDocumentBytes {
		return "", fmt.Errorf("%v is larger than %d bytes", e, maxDocumentBytes)
	}
	return config.DecodeText(data)
}

func (e Endpoint) open(ctx context.Context) (io.ReadCloser, error) {
	if e.IsFile() {
		return os.Open(cmp.Or(e.url.Path, e.url.Opaque))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, e.url.String(), nil)
	if err != nil {
		return nil, err
	}
	resp, err := e.client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("HTTP status %d", resp.StatusCode), resp.Body.Close())
	}
	return resp.Body, nil
}
