package command

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/security/auth/clientconfig"
)

// Exit codes of the process.
const (
	ExitOK     = 0
	ExitFailed = 1 // the cluster or the connection failed
	ExitUsage  = 2 // the command line is wrong
	// ExitUnread means that an audit could not read every replica. An audit uses 1 for differences.
	ExitUnread = 2
	// ExitNotFound means that a key has no value, and ExitIncomplete that not all partitions could be searched, compacted or erased.
	ExitNotFound   = 3
	ExitIncomplete = 4
	// ExitDenied means that a check of ACLs has found a permission missing.
	ExitDenied = 3
)

// usageError is an invalid command line.
type usageError struct {
	msg  string
	help string // how to get help, empty when the text says enough
}

func (e *usageError) Error() string { return e.msg }

// ExitError carries a specific exit code, for a command that has already printed its result or has codes of its own.
type ExitError struct {
	Code int
	Err  error // nil if there is nothing to print
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return "exit code " + strconv.Itoa(e.Code)
	}
	return e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

// UsageOf marks an error as one of the command line, and points to the help of the command.
func UsageOf(c *cobra.Command, err error) error {
	return &usageError{msg: err.Error(), help: "see " + c.CommandPath() + " --help"}
}

// Usagef returns an error of the command line whose text says enough.
func Usagef(format string, a ...any) error { return &usageError{msg: fmt.Sprintf(format, a...)} }

// ExitCode returns the exit code for what a command returned.
func ExitCode(err error) int {
	var (
		u *usageError
		o *ExitError
	)
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &o):
		return o.Code
	case errors.As(err, &u):
		return ExitUsage
	}
	return ExitFailed
}

// Report prints an error and returns the exit code. Of a command that the user cancelled, it prints only what is unfinished.
func Report(w io.Writer, err error) int {
	var (
		u *usageError
		o *ExitError
	)
	switch {
	case err == nil, errors.As(err, &o) && o.Err == nil:
	case errors.Is(err, context.Canceled):
		if unfinished, ok := errors.AsType[*admin.UnfinishedError](err); ok {
			_, _ = fmt.Fprintf(w, "kbroker: %s\n", printable.EscapeLines(unfinished.Advice))
		}
	case errors.As(err, &u) && u.help != "":
		_, _ = fmt.Fprintf(w, "kbroker: %s (%s)\n", printable.EscapeLines(err.Error()), u.help)
	default:
		_, _ = fmt.Fprintf(w, "kbroker: %s\n", printable.EscapeLines(err.Error()))
	}
	return ExitCode(err)
}

// unreachable explains why no broker answered.
func unreachable(seeds []string, err error) error {
	where := strings.Join(seeds, ", ")
	var (
		op  *net.OpError
		dns *net.DNSError
	)
	switch {
	case errors.As(err, new(*clientconfig.LoginError)): // It may wrap a network error of a KDC or a token endpoint.
		return fmt.Errorf("this client cannot log in at %s: %w", where, err)
	case errors.As(err, &dns):
		return fmt.Errorf("the host of %s is not known: %w; name a broker with --bootstrap HOST:PORT", where, err)
	case errors.As(err, &op) && op.Op == "dial":
		return fmt.Errorf("no broker answers at %s (%w); start one with `kbroker`, or name another with --bootstrap HOST:PORT; "+
			"if one is still starting, `kbroker ready` on its machine says why", where, op.Err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("no broker answers at %s within %v; is that the address of a Kafka listener? "+
			"If so, the node may be starting, and its log says what it is waiting for", where, connectTimeout)
	}
	switch {
	case errors.As(err, new(*tls.CertificateVerificationError)), op != nil && op.Op == "remote error": // the latter is a TLS alert
		return fmt.Errorf("TLS with the listener at %s fails: %w; check the trust store and the key store in --command-config", where, err)
	case errors.Is(err, kerr.IllegalSaslState):
		return fmt.Errorf("the listener at %s does not use authentication (%w): "+
			"take sasl.mechanism out of --command-config, and SASL_ out of its security.protocol",
			where, admin.Code(kerr.IllegalSaslState))
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism):
		return fmt.Errorf("the listener at %s refuses the authentication: %w; "+
			"check the user, password and sasl.mechanism in --command-config", where, err)
	}
	return fmt.Errorf("what answers at %s does not speak Kafka's protocol as we do (%w); "+
		"is that a Kafka listener without TLS? With TLS or SASL it needs --command-config",
		where, err)
}

// Explain adds advice to an error.
func Explain(err error) error {
	var (
		op     *net.OpError
		dns    *net.DNSError
		shards *kadm.ShardErrors
	)
	switch {
	case err == nil:
		return nil
	case errors.As(err, &shards) && len(shards.Errs) > 0:
		return Explain(shards.Errs[0].Err)
	case errors.As(err, &dns):
		return fmt.Errorf("the cluster tells clients to connect to %s, which this machine cannot resolve (%s); "+
			"check advertised.listeners of that broker",
			dns.Name, dns.Err)
	case errors.As(err, &op) && op.Op == "dial" && op.Addr != nil:
		return fmt.Errorf("the cluster tells clients to connect to %v, where nothing answers (%w); "+
			"if that broker is running, check advertised.listeners there",
			op.Addr, op.Err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no answer in time: %w; --timeout gives more", err)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("%w; kbroker topic list shows what there is", err)
	case strings.Contains(err.Error(), "broker is too old"): // kgo does not export this error
		return fmt.Errorf("%w; upgrade every node, then run 'kbroker feature upgrade'", err)
	case errors.Is(err, kerr.UnsupportedVersion):
		return fmt.Errorf("%w; the cluster does not offer what this command needs", err)
	}
	return err
}
