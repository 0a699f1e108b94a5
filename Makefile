# The cluster of docker-compose.yml: docs/containers.md. Everything else is cargo's: see README.md.

COMPOSE ?= $(shell docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose)
CARGO ?= cargo
BROKERS ?= localhost:9091,localhost:9092,localhost:9093
LOAD = $(CARGO) run --release --locked -q -p walrus-load -- -b $(BROKERS)
TESTS = $(CARGO) test --locked -p walrus-tests --test nodes -- --include-ignored
HISTORY ?= /tmp/walrus-stress.jsonl

# Seconds that a node may take until it serves.
WAIT ?= 60

# With node4, whether or not .env says that it has joined.
ALL = $(COMPOSE) --profile hotjoin
# The nodes that run, without the console and the monitoring.
RUNNING = $(ALL) ps --services --filter status=running | grep ^node

# walrusctl in a node that runs: each of them answers for the cluster.
define CTL
node=$$($(RUNNING) | head -n 1); \
[ -n "$$node" ] || { echo "no node runs; next: make cluster-up" >&2; exit 1; }; \
$(ALL) exec -T $$node walrusctl
endef

# Waits until each of the nodes $(1) serves. The log of one that does not says why.
define READY
for node in $(1); do \
	end=$$(($$(date +%s) + $(WAIT))); \
	until $(ALL) exec -T $$node walrusctl --answer-timeout 3s node ready >/dev/null 2>&1; do \
		[ $$(date +%s) -lt $$end ] || { \
			$(ALL) logs --tail 20 $$node; \
			echo "$$node does not serve after $(WAIT) s; the end of its log is above" >&2; \
			exit 1; \
		}; \
		sleep 1; \
	done; \
done
endef

# Makes the containers of nodes that run anew, one after the other, so that clients go on: those
# with a newer image or other settings, or with $(1)=--force-recreate all of them.
define ROLL
for running in $$($(RUNNING)); do \
	$(ALL) up -d --no-deps $(1) $$running || exit 1; \
	$(call READY,$$running); \
	printf '%s  ' $$running; \
	$(ALL) exec -T $$running walrusctl cluster health --wait --timeout 2m || exit 1; \
done
endef

# Keeps the variable $(1) with the value $(2) in .env, which docker compose reads; without a value it
# is taken out.
define KEEP
{ grep -vs '^$(1)=' .env; [ -z "$(2)" ] || echo "$(1)=$(2)"; } >.env.new; \
if [ -s .env.new ]; then cat .env.new >.env; else rm -f .env; fi; rm .env.new
endef

# Runs the playbooks $(1), each with a cluster of its own, with the flags $(2).
define PLAY
$(CARGO) build --release --locked -q -p walrusd -p walrusctl -p walrus-load
@for name in $(1); do \
	$(CARGO) run --release --locked -q -p walrusctl -- playbook run playbooks/$$name.yaml $(2) || exit 1; \
done
endef

# Playbooks of a few minutes each, the quickest ones first.
PLAYBOOKS ?= smoke logs rollover resilience recovery stress multi-topic groups failover partitions \
	membership zones lost-majority rollover-storm overload disk-full several-disks cuts lost-replicas \
	rolling-upgrade soak

# Seconds that soak-test-long puts the cluster under load and faults.
SOAK_LONG_DURATION_SEC ?= 1200

SIMULATION = $(CARGO) run --profile simulation --locked -q -p walrus-simulation --
# LOGS=1 takes the default filter. A run with logs is a replay, so its failure is not shrunk again.
WITH_LOGS = $(if $(filter-out 0,$(LOGS)),--no-shrink --logs$(if $(filter-out 1,$(LOGS)),='$(LOGS)'))
# The program rejects two of these together, and logs in a search.
SIMULATE = $(strip $(if $(SEED),--seed '$(SEED)') $(if $(SCENARIO),'$(SCENARIO)') \
	$(if $(FOR),--for '$(FOR)') $(if $(SEEDS),--seeds '$(SEEDS)') $(if $(DAMAGE),--damage))

# Crates whose tests hold pages of docs/ against the code.
DOCUMENTED = walrus-config walrus-wire walrus-admin-api walrus-frontend walrus-operator walrus-playbook \
	walrusd walrusctl walrus-tui

.PHONY: help test docs simulate all-tests soak-tests soak-test-long cluster-bootstrap cluster-up \
	cluster-down cluster-restart cluster-logs cluster-clean cluster-status cluster-hotjoin cluster-hotleave \
	cluster-console cluster-test cluster-test-logs cluster-test-rollover cluster-test-resilience \
	cluster-test-recovery cluster-test-stress cluster-test-multi-topic

help: ## List the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | expand -t 28

test: ## Run all tests
	$(CARGO) test --workspace --locked

docs: ## Write the tables of docs/ that are made from the code
	WALRUS_DOCS=write WALRUS_OPENAPI=write $(CARGO) test --locked -q $(DOCUMENTED:%=-p %) -- the_docs openapi

simulate: ## Simulate clusters under faults: SEED=7, SCENARIO=file, SEEDS=1..100 or FOR=10m; LOGS=1
ifeq ($(SIMULATE),)
	@echo "Trying new seeds for a minute. Other ways to simulate:" >&2
	@echo "  make simulate FOR=10m          new seeds on all cores" >&2
	@echo "  make simulate SEEDS=1..100     these seeds on all cores" >&2
	@echo "  make simulate SEED=7           one seed; add LOGS=1 or LOGS=debug for the logs" >&2
	@echo "  make simulate SCENARIO=a.yaml  one scenario file, also with LOGS" >&2
	@$(SIMULATION) search --for 1m $(WITH_LOGS)
else
	@$(SIMULATION) $(if $(FOR)$(SEEDS),search,run) $(SIMULATE) $(WITH_LOGS)
endif

soak-tests: ## Run the playbooks: load, faults and a verdict, about 45 minutes
	$(call PLAY,$(PLAYBOOKS))

soak-test-long: ## Run the mixed soak for SOAK_LONG_DURATION_SEC seconds
	$(call PLAY,soak,--set duration=$(SOAK_LONG_DURATION_SEC)s)

all-tests: test soak-tests ## Run all tests and the playbooks of soak-tests

cluster-bootstrap: ## Build the image, start the nodes and wait until the cluster is healthy
	$(COMPOSE) build node1
	$(MAKE) cluster-up

cluster-up: ## Start the nodes and wait until the cluster is healthy
	@if ($(CTL) cluster health) >/dev/null 2>&1; then $(call ROLL,); fi
	$(COMPOSE) up -d
	@joined=$$(grep -qsx 'COMPOSE_PROFILES=hotjoin' .env && echo node4); \
	$(call READY,node1 node2 node3 $$joined)
	@if [ -n "$$WALRUS_HOST" ]; then $(call KEEP,WALRUS_HOST,$$WALRUS_HOST); fi
	@$(CTL) cluster health --wait --timeout 2m

cluster-hotjoin: ## Start the fourth node, which joins the cluster
	$(ALL) up -d node4
	@$(call READY,node4)
	@$(call KEEP,COMPOSE_PROFILES,hotjoin)
	@$(CTL) node list

cluster-hotleave: ## Move what the fourth node has to the others, and remove it
	@$(CTL) node remove 4 --confirm=4 --wait
	$(ALL) rm --stop --force node4
	$(ALL) run --rm --no-deps --entrypoint rm node4 -rf /var/lib/walrus/node_4
	@$(call KEEP,COMPOSE_PROFILES,)

cluster-status: ## Show nodes, partitions and replicas, and what is wrong
	@$(CTL) cluster status
	@$(CTL) cluster health

cluster-restart: ## Restart the nodes one by one, with a newer image if there is one
	$(COMPOSE) up -d --no-recreate
	@$(call ROLL,--force-recreate)

cluster-console: ## Print the URL of the web console
	@$(COMPOSE) logs console | grep -o 'http://.*' | tail -n 1 | grep . || \
		{ echo "the console has not started; next: make cluster-up" >&2; exit 1; }

cluster-logs: ## Follow the logs of the nodes
	$(ALL) logs --follow

cluster-down: ## Stop the nodes; their data stays
	$(ALL) down

cluster-clean: ## Stop the nodes and delete their data
	$(ALL) down --volumes
	@$(call KEEP,COMPOSE_PROFILES,)

# The tests below start nodes of their own, without containers.
cluster-test: cluster-test-logs cluster-test-rollover cluster-test-resilience cluster-test-recovery ## Test clusters

cluster-test-logs: ## Entries and records, written at any node and read at any other
	$(TESTS) text:: text_cluster::
	$(TESTS) compose::

cluster-test-rollover: ## Rolls under load
	$(TESTS) segments::

cluster-test-resilience: ## Nodes that are killed, frozen, cut off
	$(TESTS) cluster:: partitions:: wall_clock::

cluster-test-recovery: ## kill -9 under load, again and again
	$(TESTS) crash::

# These two load the running cluster.
cluster-test-stress: ## A minute of idempotent producing, all of it read back and held against its acks
	rm -f $(HISTORY)
	$(LOAD) create-topic -t stress -p 6 --replication-factor 3
	$(LOAD) verify produce -t stress -p 6 --rate 0 --seconds 60 --history $(HISTORY)
	$(LOAD) verify check -t stress -p 6 --history $(HISTORY)
	$(LOAD) delete-topic -t stress -p 6

cluster-test-multi-topic: ## A hundred topics at once
	$(LOAD) create-topic -t many --topics 100 -p 1 --replication-factor 3
	$(LOAD) produce -t many --topics 100 -p 1 -s 1024 --seconds 60
	$(LOAD) consume -t many --topics 100 -p 1
	$(LOAD) delete-topic -t many --topics 100 -p 1
