package schemas

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// maxAnswerBytes limits an answer of the registry. The longest is the list of the latest versions of all subjects.
const maxAnswerBytes = 256 << 20

// Options says how to reach a registry. A user and a password in a URL replace the credentials here.
type Options struct {
	// URLs are tried in order. They come from ParseURLs.
	URLs                  []*url.URL
	Transport             http.RoundTripper
	User, Password, Token string
}

// Client is a client of one registry. It is safe for concurrent use.
type Client struct {
	api       *sr.Client
	transport http.RoundTripper
}

// ParseURLs reads a list of HTTP addresses that are separated by commas. An address without a scheme gets http.
func ParseURLs(list string) ([]*url.URL, error) {
	var urls []*url.URL
	for i, text := range strings.Split(list, ",") {
		text = strings.TrimSpace(text)
		if !strings.Contains(text, "://") {
			text = "http://" + text
		}
		parsed, err := url.Parse(text)
		if err != nil || parsed.Hostname() == "" || parsed.Scheme != "http" && parsed.Scheme != "https" {
			return nil, fmt.Errorf("address %d of the schema registry is not of the form http://HOST:PORT or https://HOST:PORT", i+1)
		}
		urls = append(urls, parsed)
	}
	return urls, nil
}

// NewTransport returns a transport over the network. If dialTLS is nil, HTTPS trusts the system's authorities.
func NewTransport(dialTLS func(ctx context.Context, network, address string) (net.Conn, error)) *http.Transport {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if dialTLS != nil {
		transport.DialTLSContext, transport.Proxy = dialTLS, nil // A tunnel through a proxy would not use the dialer.
	}
	return transport
}

// New returns a client. Its requests last until their context ends.
func New(o Options) (*Client, error) {
	var urls []string
	for _, address := range o.URLs {
		if address.User != nil {
			o.User, o.Token = address.User.Username(), ""
			o.Password, _ = address.User.Password()
		}
		public := *address
		public.User = nil
		urls = append(urls, public.String())
	}
	opts := []sr.ClientOpt{
		sr.URLs(urls...), sr.UserAgent("kbroker"), sr.HTTPClient(&http.Client{Transport: patient{o.Transport}}),
	}
	if o.Token != "" {
		opts = append(opts, sr.BearerToken(o.Token))
	} else if o.User != "" {
		opts = append(opts, sr.BasicAuth(o.User, o.Password))
	}
	api, err := sr.NewClient(opts...)
	return &Client{api, o.Transport}, err
}

// Close closes the idle connections.
func (c *Client) Close() { (&http.Client{Transport: c.transport}).CloseIdleConnections() }

// maxReasonBytes bounds the answer that is kept while its request is repeated.
const maxReasonBytes = 4096

// patient repeats a request while the registry is loading or electing its writer, and limits the answer.
type patient struct{ http.RoundTripper }

func (p patient) RoundTrip(request *http.Request) (*http.Response, error) {
	var unavailable *http.Response
	for pause := 50 * time.Millisecond; ; pause *= 2 {
		response, err := p.RoundTripper.RoundTrip(request)
		if unavailable != nil && errors.Is(err, context.DeadlineExceeded) { // That answer names the cause.
			return unavailable, nil
		}
		if err != nil {
			return nil, err
		}
		deadline, limited := request.Context().Deadline()
		if response.StatusCode != http.StatusServiceUnavailable || pause > 5*time.Second || limited && time.Until(deadline) < 2*pause {
			response.Body = http.MaxBytesReader(nil, chargedBody{response.Body, accountOf(request.Context())}, maxAnswerBytes)
			return response, nil
		}
		reason, _ := io.ReadAll(io.LimitReader(response.Body, maxReasonBytes)) // Without it, the status remains.
		_ = response.Body.Close()                                              // It was only read from.
		response.Body, unavailable = io.NopCloser(bytes.NewReader(reason)), response
		select {
		case <-request.Context().Done():
			return nil, request.Context().Err()
		case <-time.After(pause):
		}
		request = request.Clone(request.Context())
		if request.GetBody != nil {
			if request.Body, err = request.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

type accountKey struct{}

// WithMemory makes the calls with the returned context charge an account for answers, schemas and records. It is for callers within
// a broker. The account must outlast the decoders and encoders.
func WithMemory(ctx context.Context, account *memory.Account) context.Context {
	return context.WithValue(ctx, accountKey{}, account)
}

func accountOf(ctx context.Context) *memory.Account {
	account, _ := ctx.Value(accountKey{}).(*memory.Account)
	return account
}

// chargedBody charges for an answer as it arrives.
type chargedBody struct {
	io.ReadCloser
	account *memory.Account
}

func (b chargedBody) Read(p []byte) (int, error) {
	const copies = 4 // it is collected, and then decoded
	n, err := b.ReadCloser.Read(p)
	return n, cmp.Or(b.account.Charge(copies*int64(n)), err)
}

// Status returns the HTTP status with which the registry refused a request, or 0.
func Status(err error) int {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return refusal.StatusCode
	}
	return 0
}

// code returns the registry's own error code, or 0.
func code(err error) int {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return refusal.ErrorCode
	}
	return 0
}

// explain shortens the errors that do not come from a registry, such as the page of a proxy.
func explain(err error) error {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.Message == "" {
		refusal.Message = fmt.Sprintf("%s answers with HTTP status %d, not as a schema registry: %s",
			refusal.URL, refusal.StatusCode, source.Shorten(strings.Join(strings.Fields(string(refusal.Raw)), " ")))
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("the schema registry does not answer: %w", failed)
	}
	return err
}

// Ping fails if the registry cannot be reached or refuses the credentials.
func (c *Client) Ping(ctx context.Context) error {
	_, err := c.api.Subjects(sr.WithParams(ctx, sr.Limit(1)))
	if status := Status(err); status == http.StatusForbidden || status >= http.StatusInternalServerError {
		return nil
	}
	return explain(err)
}

func hasContext(subject string) bool { return strings.HasPrefix(subject, ":.") }

// inContextOf returns the subject that a reference of another subject means. One without a context stays in that of the referrer.
func inContextOf(referrer, subject string) string {
	if hasContext(subject) || !hasContext(referrer) {
		return subject
	}
	context, _, _ := strings.Cut(referrer[1:], ":")
	return ":" + context + ":" + subject
}

// sourceOf converts a schema of a subject.
func sourceOf(subject string, schema sr.Schema) format.Source {
	src := format.Source{Type: format.Type(schema.Type.String()), Text: schema.Schema}
	for _, ref := range schema.References {
		ref.Subject = inContextOf(subject, ref.Subject)
		src.References = append(src.References, format.Reference{Name: ref.Name, Subject: ref.Subject, Version: int32(ref.Version)})
	}
	return src
}

// parse parses a schema with the references that it fetches. It also returns the size of all their texts.
func (c *Client) parse(ctx context.Context, src format.Source) (*format.Schema, int, error) {
	size := len(src.Text)
	schema, err := format.ParseWithin(accountOf(ctx), src, func(ref format.Reference) (format.Source, error) {
		found, err := c.api.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, int(ref.Version))
		size += len(found.Schema.Schema)
		return sourceOf(ref.Subject, found.Schema), explain(err)
	})
	return schema, size, err
}
