package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/security/auth/clientconfig"
)

// Options that most tools have.
var (
	bootstrapServer     = option{"bootstrap-server", text, "the bootstrap servers, as HOST:PORT separated by commas"}
	bootstrapController = option{"bootstrap-controller", text, "controllers to ask in place of brokers"}
	commandConfig       = option{"command-config", text,
		"a client's properties file with the settings for authentication, TLS and timeouts"}
)

// alias returns the option with further spellings.
func (o option) alias(names string) option {
	o.names += "|" + names
	return o
}

const (
	adminClientID = "adminclient-1"
	dialTimeout   = 5 * time.Second
	pollInterval  = 100 * time.Millisecond
)

// connection is a session's access to the cluster.
type connection struct {
	seeds         []string
	clientOptions []kgo.Opt
	// properties holds the client's properties that have not been taken yet.
	properties settings
	// timeout bounds each request with its retries.
	timeout time.Duration
	admin   *admin.Client
	// changed is set once a request may have changed the cluster's metadata.
	changed bool
}

// connect waits until a node answers. call is the operation that Kafka's tool names when it times out.
func (s *session) connect(call string) error {
	if err := s.configure(adminClientID, nil); err != nil {
		return err
	}
	return s.awaitCluster(call, s.timeout)
}

// configure reads the addresses and the client's properties, and opens no connection.
func (s *session) configure(clientID string, overrides settings) (err error) {
	switch given := len(s.among("bootstrap-server", "bootstrap-controller")); {
	case given == 2:
		return usagef("Only one of --bootstrap-server or --bootstrap-controller can be specified")
	case given == 0 && s.tool.argparse():
		return usagef("one of the arguments --bootstrap-server --bootstrap-controller is required")
	case given == 0:
		return s.require("bootstrap-server")
	}
	if s.properties, err = s.readSettings("command-config", "command-property"); err != nil {
		return asException(err).from(fromSetup)
	}
	maps.Copy(s.properties, overrides)
	delete(s.properties, "bootstrap.servers") // the option wins
	if s.seeds, err = parseSeeds(s.value("bootstrap-server") + s.value("bootstrap-controller")); err == nil {
		err = s.applyCommonProperties(clientID)
	}
	if err != nil {
		return setupFailed(err)
	}
	return nil
}

func setupFailed(cause error) error {
	return throw(kafkaException, "Failed to create new KafkaAdminClient").from(fromSetup).causedBy(cause)
}

// parseSeeds accepts a listener's name before an address, as in PLAINTEXT://host:9092. An empty host is the local one.
func parseSeeds(list string) ([]string, error) {
	seeds := splitList(strings.ReplaceAll(list, " ", ","), ",")
	for i, seed := range seeds {
		if _, address, ok := strings.Cut(seed, "://"); ok {
			seed = address
		}
		host, port, _ := net.SplitHostPort(seed) // a failure leaves the port empty
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return nil, throw(configException, "Invalid url in bootstrap.servers: %s", seeds[i])
		}
		seeds[i] = net.JoinHostPort(cmp.Or(host, "localhost"), port)
	}
	if len(seeds) == 0 {
		return nil, unresolvable()
	}
	return seeds, nil
}

func unresolvable() error {
	return throw(configException, "No resolvable bootstrap urls given in bootstrap.servers")
}

func (s *session) applyCommonProperties(clientID string) error {
	total, request, backoff, maxBackoff, maxAge, send, receive := 60000, 30000, 100, 1000, 300000, -1, -1
	if err := s.properties.takeNumbers(map[string]*int{
		"default.api.timeout.ms": &total, "request.timeout.ms": &request, "retry.backoff.ms": &backoff,
		"retry.backoff.max.ms": &maxBackoff,
		"metadata.max.age.ms":  &maxAge, "send.buffer.bytes": &send, "receive.buffer.bytes": &receive,
	}); err != nil {
		return err
	}
	s.timeout = cmp.Or(s.timeout, millis(total))
	dial := s.env.Dial
	if dial == nil {
		dial = dialTCP(send, receive)
	}
	security, err := clientconfig.Options(s.properties, dial)
	// The bounds are the ranges that kgo accepts.
	s.clientOptions = append([]kgo.Opt{
		kgo.Dialer(dial), kgo.ClientID(s.properties.take("client.id", clientID)), kgo.DisableClientMetrics(),
		kgo.RetryTimeout(s.timeout),
		kgo.AlwaysRetryEOF(), // Kafka's tools also repeat a request if its broker is killed before the connection's first response.
		kgo.RequestTimeoutOverhead(min(max(millis(request), time.Second), 15*time.Minute)),
		kgo.ProduceRequestTimeout(max(millis(request), pollInterval)),
		kgo.MetadataMinAge(pollInterval), kgo.MetadataMaxAge(min(max(millis(maxAge), pollInterval), time.Hour)),
		kgo.RetryBackoffFn(func(tries int) time.Duration {
			return loop.NthBackoff(tries-1, millis(backoff), millis(max(backoff, maxBackoff)))
		}),
	}, security...)
	return err
}

// dialTCP sets the socket's buffers to the sizes in bytes that are positive. The system may cap them.
func dialTCP(send, receive int) clientconfig.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
		tcp, ok := conn.(*net.TCPConn)
		if ok && send > 0 {
			_ = tcp.SetWriteBuffer(send)
		}
		if ok && receive > 0 {
			_ = tcp.SetReadBuffer(receive)
		}
		return conn, err
	}
}

// newClient returns a client that the session closes.
func (s *session) newClient(seeds []string, opts ...kgo.Opt) (*kgo.Client, error) {
	cl, err := kgo.NewClient(slices.Concat(s.clientOptions, opts, []kgo.Opt{kgo.SeedBrokers(seeds...)})...)
	if err != nil {
		return nil, throw(configException, "%v", err).from(fromSetup)
	}
	s.cleanups = append(s.cleanups, cl.CloseAllowingRebalance)
	return cl, nil
}

// awaitCluster retries until a seed answers, because scripts rely on that while a broker starts. A patience of 0 means one try.
func (s *session) awaitCluster(call string, patience time.Duration) error {
	if s.admin == nil {
		cl, err := s.newClient(s.seeds)
		if err != nil {
			return err
		}
		s.admin = admin.New(cl)
		s.admin.Warn = func(message string) { s.logf("WARN", "%s", message) }
	}
	ctx, cancel := context.WithTimeout(s.ctx, cmp.Or(patience, s.timeout))
	defer cancel()
	for try := 0; ; try++ {
		seed, errs := admin.ProbeSeeds(ctx, s.admin.Kgo, func() kmsg.Request { return admin.APIVersionsRequest() })
		if seed >= 0 {
			return s.useSeed(s.seeds[seed])
		}
		switch err := seedsFailure(errs); {
		case errors.As(err, new(*exception)):
			return err
		case try == 0:
			s.logf("WARN", "Connection to %s could not be established: %v", strings.Join(s.seeds, ","), err)
		}
		if patience == 0 || admin.Sleep(ctx, min(time.Duration(try+1)*pollInterval, time.Second)) != nil {
			return throw(timeoutException, "Timed out waiting for a node assignment. Call: %s", call).from(fromCluster)
		}
	}
}

// seedsFailure chooses among the errors of all seeds. The result is an exception if another try cannot help.
func seedsFailure(errs []error) error {
	failure := setupFailed(unresolvable())
	for _, err := range errs {
		lookup, isLookup := errors.AsType[*net.DNSError](err)
		operation, isOperation := errors.AsType[*net.OpError](err)
		switch {
		case errors.As(err, new(*kerr.Error)):
			return asException(err)
		case strings.Contains(err.Error(), "x509: "), isOperation && operation.Op == "remote error":
			return throw(kafkaErrors+"SslAuthenticationException", "SSL handshake failed: %v", err).from(fromCluster)
		case !isLookup || !lookup.IsNotFound:
			failure = err
		}
	}
	return failure
}

// useSeed directs the session's requests to a seed that answers, or to the active controller that this seed names.
func (s *session) useSeed(address string) error {
	switch {
	case s.has("bootstrap-controller"):
		return s.admin.UseControllers(s.deadline(), address)
	case len(s.seeds) == 1:
		return nil
	}
	return s.admin.Kgo.UpdateSeedBrokers(address)
}

// deadline returns the context of one request. It is not safe for concurrent use.
func (s *session) deadline() context.Context {
	ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
	s.cleanups = append(s.cleanups, cancel)
	return ctx
}

// change is deadline for a request that changes the cluster's metadata.
func (s *session) change() context.Context {
	s.changed = true
	return s.deadline()
}

// awaitPropagation waits up to a second until all brokers have applied the committed metadata. Scripts were written for tools
// that take longer to start than metadata takes to spread.
func (s *session) awaitPropagation() {
	ctx, cancel := context.WithTimeout(s.ctx, time.Second)
	defer cancel()
	s.admin.AwaitPropagation(ctx)
}
