// Package container holds no code: it is the container image, and the tests that keep it and docker-compose.yml in step with the rest.
//
//	Dockerfile   builds kbroker and installs it on Debian
//	layout       adds the user, paths and programs of the images of Apache Kafka, Confluent and Bitnami
//	files        the scripts that layout installs
//
// The image's defaults are in config/container.go, and test/containers runs it on a Docker engine.
package container
