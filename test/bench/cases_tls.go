package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/test/bench/rawclient"
)

const (
	tlsListener = "SSL"
	tlsRecord   = 1000 // bytes
	tlsRecords  = 1_000_000
)

// tlsLoad is one load with its results: beside Apache Kafka, and beside kbroker's own plaintext listener.
type tlsLoad struct {
	what string
	// reads is set if the topic must be filled first.
	reads bool
	run   func(*cluster, route) (int64, error)

	rate, cpu, client   series
	plainRate, plainCPU []float64
}

// tlsLoads use kgo, as an application would, and the raw client, which leaves more of a small machine to the broker.
func (e *env) tlsLoads() []*tlsLoad {
	count := e.scaled(tlsRecords)
	total := int64(count) * tlsRecord
	b := rawclient.Batch(largeBatch, tlsRecord)
	return []*tlsLoad{
		{what: "produce, kgo", run: func(c *cluster, r route) (int64, error) {
			return produceWithKgo(e.ctx, c, tlsRecord, count, r.kgo()...)
		}},
		{what: "consume, kgo", reads: true, run: func(c *cluster, r route) (int64, error) {
			_, err := consumeWithKgo(e.ctx, c, count, r.kgo()...)
			return total, err
		}},
		{what: "produce, raw client", run: func(c *cluster, r route) (int64, error) {
			return r.raw(func(conn *rawclient.Conn) (int64, error) { return conn.Produce(c.topic, b, int(total/largeBatch), 8) })
		}},
		{what: "consume, raw client", reads: true, run: func(c *cluster, r route) (int64, error) {
			return r.raw(func(conn *rawclient.Conn) (int64, error) { return conn.Fetch(c.topic, fetchPiece, total) })
		}},
	}
}

func (e *env) keyStore() string { return filepath.Join(e.dir, "keystore.pem") }

// addTLSListener gives new clusters a TLS 1.3 listener, and returns the configuration of its clients.
func (e *env) addTLSListener() (*tls.Config, error) {
	const host = "127.0.0.1"
	ca, err := pki.NewAuthority("bench")
	if err != nil {
		return nil, err
	}
	node, err := ca.Issue(pki.Request{Name: "node", Hosts: []string{host}})
	if err != nil {
		return nil, err
	}
	path := e.keyStore()
	e.listeners = []string{"PLAINTEXT", tlsListener}
	e.settings = slices.Concat([]string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT", "ssl.keystore.type=PEM", "ssl.keystore.location=" + path,
		"ssl.cipher.suites=TLS_AES_128_GCM_SHA256", // Go's choice; Java would choose the slower AES-256
	}, e.settings)
	client := &tls.Config{ServerName: host, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	client.RootCAs.AppendCertsFromPEM(ca.CertificatePEM)
	return client, errors.Join(os.WriteFile(path, node.KeyStorePEM(), 0o600), os.WriteFile(e.trustStore(), ca.CertificatePEM, 0o600))
}

// trustStore is the file with the authority of addTLSListener.
func (e *env) trustStore() string { return filepath.Join(e.dir, "truststore.pem") }

// encrypted produces and consumes 1 KB records over TLS 1.3.
func encrypted(e *env) (out rows, err error) {
	client, err := e.addTLSListener()
	if err := errors.Join(err, e.standing.stop()); err != nil { // the running clusters lack the listener
		return nil, err
	}
	defer func() { err = errors.Join(err, e.standing.stop()) }()
	e.writes = tlsRecord * int64(e.scaled(tlsRecords))
	loads := e.tlsLoads()
	for _, l := range loads { // Java compiles its ciphers only after gigabytes
		if e.beside != apacheKafka {
			break
		}
		if _, err := e.sampleTLS(l, apacheKafka, client); err != nil {
			return nil, fmt.Errorf("warm up with %s: %w", l.what, err)
		}
	}
	for _, l := range loads {
		if err := e.inTurn(e.brokers(), func(k kind) error { return e.measureTLS(l, k, client) }); err != nil {
			return out, fmt.Errorf("%s: %w", l.what, err)
		}
		out = append(out, l.rows()...)
	}
	return out, nil
}

func (e *env) measureTLS(l *tlsLoad, k kind, client *tls.Config) error {
	s, err := e.sampleTLS(l, k, client)
	l.rate.add(k, s.mbPerSecond())
	l.cpu.add(k, s.cpuPerGB())
	l.client.add(k, sample{bytes: s.bytes, cpu: s.clientCPU}.cpuPerGB())
	if err != nil || k != kbrokers {
		return err
	}
	s, err = e.sampleTLS(l, k, nil)
	l.plainRate, l.plainCPU = append(l.plainRate, s.mbPerSecond()), append(l.plainCPU, s.cpuPerGB())
	return err
}

// sampleTLS runs a load once on a new topic. A nil client takes the plaintext listener.
func (e *env) sampleTLS(l *tlsLoad, k kind, client *tls.Config) (s sample, err error) {
	if err := e.warmMemory(); err != nil {
		return s, err
	}
	err = e.withCluster(k, nil, func(c *cluster) (err error) {
		if l.reads {
			if _, err := produceWithKgo(e.ctx, c, tlsRecord, e.scaled(tlsRecords)); err != nil {
				return err
			}
		}
		r := route{addr: c.leader.addr}
		if client != nil {
			r = route{c.leader.tlsAddr, client}
		}
		s, err = e.measure(c, func() (int64, error) { return l.run(c, r) })
		return err
	})
	return s, err
}

func (l *tlsLoad) rows() rows {
	const id, plain = "TLS", "kbroker without TLS"
	what := l.what + ", 1000 B records, TLS 1.3"
	return rows{
		l.rate.in(row{id: id, what: what, unit: "MB/s"}),
		l.cpu.in(row{id: id, what: what, unit: "CPU-s/GB", lower: true, kafkaTarget: 0.5}),
		l.client.in(row{id: id, what: what + ", the client's own", unit: "CPU-s/GB", lower: true}),
		(&series{l.rate.ours, l.plainRate}).in(row{id: id, what: what, unit: "MB/s", yardstickName: plain}),
		(&series{l.cpu.ours, l.plainCPU}).in(row{id: id, what: what, unit: "CPU-s/GB", lower: true, yardstickName: plain}),
	}
}
