#!/bin/bash
mkdir /bitnami/kafka/once # a second run on this volume would fail the start
echo num.partitions=3 >>/opt/bitnami/kafka/config/server.properties
