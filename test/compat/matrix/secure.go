package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// In a secure run, the client connects to secureListener with TLS and SCRAM-SHA-512 as clientUser, whose rights come from ACLs.
// The nodes and this program's own setup use a plaintext listener as the anonymous super user.
const (
	secureListener = "SECURE"
	clientUser     = "client"
	// guestUser has no rights.
	guestUser = "guest"
	password  = "compat-secret"
)

// secureRun is a client's entry in clients.yaml for secure runs. Config, With and Skips add to the client's own.
type secureRun struct {
	// Never is the reason why the client has no secure run.
	Never  string            `yaml:"never"`
	Config map[string]string `yaml:"config"`
	With   map[string]string `yaml:"with"`
	Skips  map[string]string `yaml:"skips"`
	// Only lists the cases that run on a secure cluster and nowhere else. The client's number of cases excludes them.
	Only []string `yaml:"only"`
}

// secured returns the client as it runs against a secure cluster.
func (c client) secured() client {
	s := c.Secure
	c.Cases += len(s.Only) - wholeCases(s.Skips)
	c.Config, c.Skips = merged(c.Config, s.Config), merged(c.Skips, s.Skips)
	c.With = merged(c.With, nil)
	for key, value := range s.With {
		c.With[key] = strings.TrimSpace(strings.TrimSpace(c.With[key]) + "\n" + value)
	}
	c.Secure.Only = nil
	return c
}

func merged(base, more map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, base)
	maps.Copy(all, more)
	return all
}

func (j *job) caFile() string { return filepath.Join(j.dir, "ca.pem") }

// addSecureListener changes a cluster's options, and writes the certificates and the clients' properties files.
func (j *job) addSecureListener(o *kafka.Options) error {
	ca, err := pki.NewAuthority("compat")
	if err != nil {
		return err
	}
	server, err := ca.Issue(pki.Request{Name: "broker", Hosts: []string{"127.0.0.1", "localhost"}})
	if err != nil {
		return err
	}
	keyStore := filepath.Join(j.dir, "broker.pem")
	o.Listeners, o.AdvertisedListener = []string{"PLAINTEXT", secureListener}, secureListener
	o.Config = merged(map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT",
		"ssl.keystore.type":              "PEM",
		"ssl.keystore.location":          keyStore,
		"sasl.enabled.mechanisms":        "SCRAM-SHA-512",
		"authorizer.class.name":          config.StandardAuthorizer,
		"super.users":                    "User:ANONYMOUS",

		"listener.name.secure.scram-sha-512.sasl.jaas.config": scramModule + " required;",
	}, o.Config)
	o.Config["inter.broker.listener.name"] = "PLAINTEXT" // A runner may have named one of the listeners that were just replaced.
	errs := []error{os.WriteFile(keyStore, server.KeyStorePEM(), 0o600), os.WriteFile(j.caFile(), ca.CertificatePEM, 0o600)}
	for _, user := range []string{clientUser, guestUser} {
		errs = append(errs, os.WriteFile(filepath.Join(j.dir, user+".properties"), []byte(strings.Join(j.javaLogin(user, ""), "\n")), 0o600))
	}
	j.env = append(j.env, "COMPAT_CA="+j.caFile(), "COMPAT_USER="+clientUser, "COMPAT_PASSWORD="+password,
		"COMPAT_PROPERTIES="+filepath.Join(j.dir, clientUser+".properties"))
	return errors.Join(errs...)
}

// createUsers creates the SCRAM users and gives clientUser all rights. Suites that manage their own ACLs set
// allow.everyone.if.no.acl.found and get none.
func (j *job) createUsers(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(j.cluster.Nodes()[0].Addr))
	if err != nil {
		return err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	if j.client.Config["allow.everyone.if.no.acl.found"] != "true" {
		results, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:"+clientUser).AllowHosts("127.0.0.0/8").Operations(kadm.OpAll).
			Clusters().Topics("*").Groups("*").TransactionalIDs("*").ResourcePatternType(kadm.ACLPatternLiteral))
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		if err != nil {
			return err
		}
	}
	var users []kadm.UpsertSCRAM
	for _, user := range []string{clientUser, guestUser} {
		users = append(users, kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password})
	}
	altered, err := admin.AlterUserSCRAMs(ctx, nil, users)
	if err := errors.Join(err, altered.Error()); err != nil {
		return err
	}
	return eventually(ctx, func() error { return j.checkUsersKnown(ctx, cl) })
}

// checkUsersKnown returns an error until every node has applied the users, and with them the earlier ACLs.
func (j *job) checkUsersKnown(ctx context.Context, cl *kgo.Client) error {
	for _, n := range j.cluster.Nodes() {
		resp, err := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(ctx, cl.Broker(int(n.ID)))
		if err != nil {
			return err
		}
		if len(resp.Results) == 0 {
			return fmt.Errorf("node %d has no SCRAM users yet", n.ID)
		}
	}
	return nil
}

// addr returns the address at which the client reaches a node.
func (j *job) addr(n *kafka.Node) string {
	if j.secure {
		return n.Listener(secureListener)
	}
	return n.Addr
}

// bootstrap returns the client's bootstrap.servers.
func (j *job) bootstrap() string {
	var addrs []string
	for _, n := range j.cluster.Nodes() {
		addrs = append(addrs, j.addr(n))
	}
	return strings.Join(addrs, ",")
}

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"

// javaLogin returns a Java client's security properties as key=value, once with each prefix. A plaintext run has none.
func (j *job) javaLogin(user string, prefixes ...string) (properties []string) {
	if !j.secure {
		return nil
	}
	for _, p := range prefixes {
		properties = append(properties, p+"security.protocol=SASL_SSL", p+"ssl.truststore.type=PEM", p+"ssl.truststore.location="+j.caFile(),
			p+"sasl.mechanism=SCRAM-SHA-512", fmt.Sprintf("%ssasl.jaas.config=%s required username=%q password=%q;", p, scramModule, user, password))
	}
	return properties
}

// rdkafkaLogin returns librdkafka's security properties as key=value. A plaintext run has none.
func (j *job) rdkafkaLogin() []string {
	if !j.secure {
		return nil
	}
	return []string{"security.protocol=SASL_SSL", "ssl.ca.location=" + j.caFile(), "sasl.mechanisms=SCRAM-SHA-512", "sasl.username=" + clientUser, "sasl.password=" + password}
}
