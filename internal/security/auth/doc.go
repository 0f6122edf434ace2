// Package auth builds both halves of SASL from Kafka's configuration keys and JAAS modules: the mechanisms that a
// listener offers, and the mechanism by which a node or a command logs in. The packages below it implement them.
//
//	listener.name.X.M.KEY > listener.name.X.KEY > KEY > default  --+--> Acceptor.Mechanisms --> internal/server
//	sasl.jaas.config > the JAAS file that KAFKA_OPTS names       --+--> NodeLogin, ClientLogin --> internal/base/peer, kgo
//
// Invariants:
//
//	auth.U1  A setting that names Java code which cannot run here is an error. Ignoring it could let the wrong clients in.
//	auth.U2  An error is one line that names the key or file. It holds no secret.
//	auth.U3  Every SCRAM login is checked against the newest cluster image.
package auth
