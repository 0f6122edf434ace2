// Package container holds no code: it is the container image, and the tests that keep it and docker-compose.yml in step with the rest.
//
//	Dockerfile           builds kbroker and lays it out as the apache/kafka image is
//	layout               places the files below, and Kafka's scripts in /opt/kafka/bin
//	run                  /etc/kafka/docker/run, what a container starts with
//	server.properties    the settings of an unconfigured container
package container
