// Package containers runs the image on a real Docker engine: the manual's recipes, docker-compose.yml, compose files in the
// style of other images, and the Kafka modules of Testcontainers. `make containers` runs it.
//
// The engine may be the user's, so every container, volume and project has a random name and is removed afterwards.
// engine.sh starts a private one.
package containers
