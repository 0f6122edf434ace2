# Other people's clients against kbroker, and its answers beside recorded ones of Apache Kafka. `make compat` runs all that
# need more than Go; CLIENTS=kcat,kgo selects, SOFTWARE=kafka runs them against Apache Kafka, LOGS=dir keeps their output,
# and SECURE=1 makes the clients use TLS and SCRAM against a cluster with ACLs.
SOFTWARE ?= kbroker

.PHONY: compat compat-answers compat-clients compat-list record

##@ Compatibility

compat: compat-answers compat-clients ## foreign clients against a broker: CLIENTS=kcat,kgo SECURE=1 SOFTWARE=kafka LOGS=dir

compat-clients:
	$(GO) run ./test/compat/matrix -software $(SOFTWARE) $(if $(CLIENTS),-only $(CLIENTS)) $(if $(LOGS),-logs $(LOGS)) $(if $(SECURE),-secure)

compat-list: ## the clients of `make compat`
	$(GO) run ./test/compat/matrix -list

# In the folder of its tests, go test prints what they say also when they pass.
ANSWERS := cd test/compat/diff && $(GO) test -count=1 -timeout 30m $(if $(SCRIPTS),-scripts=$(SCRIPTS))

compat-answers: ## the recorded answers beside those of a live broker: SCRIPTS=produce,fetch SOFTWARE=kafka
	$(ANSWERS) -software=$(SOFTWARE)

record: ## ask Apache Kafka again for the answers that tests compare with; read the diff before committing it: SCRIPTS=produce
	$(ANSWERS) -software=kafka -rewrite

.PHONY: compat-kafka
compat-kafka: ## Apache Kafka's own integration tests against kbroker; needs Java and Maven: SHORT=1 RUN=Authorizer LOGS=dir LEFT_OUT=1
	$(GO) run ./test/compat/junit $(if $(SHORT),-short) $(if $(LEFT_OUT),-left-out) $(if $(RUN),-run '$(RUN)') $(if $(METHODS),-methods '$(METHODS)') $(if $(LOGS),-logs $(LOGS))
