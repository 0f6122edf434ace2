// Package pipelines runs the frameworks that people build on Kafka, as Maven has them, against real processes of kbroker and Apache
// Kafka. make pipelines runs the tests, and README.md describes them.
//
// A framework is slow to start, so each runs in one JVM that takes commands on its standard input (testdata/Commands.java). The tests
// write the input and read the output with an independent client, and use kbroker's commands as an operator would.
package pipelines
