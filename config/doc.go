// Package config holds every configuration key that a Kafka 4.4 broker knows, reads them from a properties file, the
// environment and the command line, checks them, and gives the rest of the broker typed values.
// It is meant for other programs too, for example to check a configuration before it is deployed.
//
// The cluster metadata stores dynamic changes; this package only validates and applies them. It opens no file except those
// that the configuration names and, in the container image, those that show what is mounted (container.go).
//
//	defaults < --config FILE < KAFKA_* environment < --override < dynamic, cluster-wide < dynamic, this broker
//	                                                                    |
//	keys/*.tsv --> Key --> DescribeConfigs, docs, --help                v
//	          \---------------- parse, check ------------------> *Config  --(topic overrides)--> *Topic
//
// # Reading the code
//
// Begin with a few rows of keys/broker.tsv. Then follow Load, which takes a configuration through these files:
//
//	key.go      the tables, and what a row says about its key
//	config.go   the result: one field for each key that acts, found by its tag
//	load.go     the steps of Load, and the problems that it collects
//	sources.go  which source wins; properties.go and env.go read them, and providers.go resolves ${...}
//	layers.go   the effective text of a key, from its default, its synonyms and the dynamic configs
//	value.go    from that text to a typed value; valid.go has the bounds, and fields.go sets the field
//	build.go    the steps from there to a Config; node.go, listeners.go and listener.go derive the roles and the listeners
//	rules.go    the rules between several keys
//	topic.go    a Topic, from the broker's defaults and the topic's overrides
//
// A change at run time repeats build.go with the dynamic layers on top:
//
//	alter.go     applies the operations of a request to the stored configs
//	dynamic.go   checks the result, and makes the new Config; othernode.go checks what it can without the node's file
//	effect.go    refuses a change that would do nothing, and lockout.go one that would keep every client out
//	describe.go  answers DescribeConfigs
//
// The rest can be read as it is needed:
//
//	values that are derived     clamp.go, cores.go, statelimits.go, syncs.go, detection.go
//	warnings and first starts   brokerkeys.go, controllerkeys.go, overridden.go, paths.go, firststart.go
//	containers                  container.go, then images.go and bitnami.go for the variables of other images
//	security                    tls.go, stores.go, sasl.go, authorization.go, signon.go, proxies.go, protections.go, logs.go
//	groups and clients          group.go, then consumergroup.go, sharegroup.go and streamsgroup.go; clientmetrics.go, client.go
//	tiered storage              tier.go for the broker, topictier.go for a topic
//	other features              balancer.go, cordon.go, holds.go, schemaregistry.go, topicpolicy.go
//	clusters from Apache Kafka  takeover.go, split.go
//	the manual and --help       reference.go
//
// # Invariants
//
//  1. A Config and a Topic never change after they are returned.
//  2. The key tables are the only place that knows names, types, defaults and bounds; fields get their values by key tag.
//  3. Values that were accepted once (Load, Validate*) always resolve later.
//  4. No password leaves the package through Describe, an error or a warning.
//  5. What a reference in a dynamic config stands for leaves the package only through ResolveTLSSettings.
package config

//go:generate go test . -run Reference -rewrite
