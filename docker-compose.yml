# Three nodes, three clustered nats-servers, PostgreSQL, Prometheus and Grafana:
#   docker compose up --build
#   docker compose exec n1 metactl cluster status
# Nodes: http://127.0.0.1:8081 … 8083 (token: deploy/compose/tokens.yml) · Prometheus: 9090 ·
# Grafana: 3000. In production, replace the default secrets below, configure users and TLS on the
# brokers (deploy/nats/metad.conf), and run each node on a separate machine.
name: metad

x-node: &node
  # Compose tags the image once per service, and the builds share their layers. With a common
  # `image` name, the parallel builds would conflict.
  build: .
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  tmpfs: [/tmp]
  # Gives a node time to transfer leadership, finish requests and flush projections on shutdown.
  stop_grace_period: 60s
  depends_on:
    nats-1: { condition: service_started }
    nats-2: { condition: service_started }
    nats-3: { condition: service_started }
    postgres: { condition: service_healthy }

x-environment: &environment
  METAD_CLUSTER: metad
  METAD_MEMBERS: n1,n2,n3
  METAD_PARTITIONS: '8'
  # An existing cluster keeps its layout, and warns if this differs. `none` spreads every namespace.
  METAD_GATHERED_NAMESPACES: '${METAD_GATHERED_NAMESPACES:-*}'
  METAD_DATA_DIR: /data
  METAD_FIELD_KEYS_FILE: /etc/metad/field-keys
  METAD_HTTP_HOST: 0.0.0.0
  METAD_HTTP_PORT: '8080'
  METAD_HTTP_TOKENS_FILE: /etc/metad/tokens.yml
  # Example request: nats --inbox-prefix _INBOX.prod req metad.v1.query.prod.GetTenant …
  METAD_INBOX_PREFIX: '_INBOX.{namespace}'
  METAD_NODE_SECRET: ${METAD_NODE_SECRET:-development-secret-of-the-compose-file}
  # The default node secret is public. Remove this line when you set your own.
  METAD_ALLOW_SAMPLE_SECRET: 'on'
  NATS_URL: nats://nats-1:4222,nats://nats-2:4222,nats://nats-3:4222
  DATABASE_URL: postgres://metad:${POSTGRES_PASSWORD:-metad}@postgres:5432/metad

x-tokens: &tokens ./deploy/compose/tokens.yml:/etc/metad/tokens.yml:ro
# The default key of secret fields is public. Set METAD_FIELD_KEYS_FILE to the absolute path of your
# own file, which user 1000 must be able to read. Change that file in place, as with >>, because a
# container keeps the old contents of a mounted file that has been replaced.
x-field-keys: &field-keys ${METAD_FIELD_KEYS_FILE:-./deploy/compose/field-keys}:/etc/metad/field-keys:ro

x-nats: &nats
  image: nats:2.10-alpine
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]

x-nats-config: &nats-config ./deploy/nats/cluster.conf:/etc/nats/cluster.conf:ro

services:
  n1:
    <<: *node
    hostname: n1
    environment: { <<: *environment, METAD_NODE: n1 }
    volumes: ['n1:/data', *tokens, *field-keys]
    ports: ['127.0.0.1:8081:8080']
  n2:
    <<: *node
    hostname: n2
    environment: { <<: *environment, METAD_NODE: n2 }
    volumes: ['n2:/data', *tokens, *field-keys]
    ports: ['127.0.0.1:8082:8080']
  n3:
    <<: *node
    hostname: n3
    environment: { <<: *environment, METAD_NODE: n3 }
    volumes: ['n3:/data', *tokens, *field-keys]
    ports: ['127.0.0.1:8083:8080']

  # Only KV buckets need JetStream (-js) and its store directory (-sd).
  nats-1:
    <<: *nats
    hostname: nats-1
    command: ['--config', '/etc/nats/cluster.conf', '--name', 'nats-1', '-js', '-sd', '/data']
    volumes: ['nats-1:/data', *nats-config]
    ports: ['127.0.0.1:4222:4222']
  nats-2:
    <<: *nats
    hostname: nats-2
    command: ['--config', '/etc/nats/cluster.conf', '--name', 'nats-2', '-js', '-sd', '/data']
    volumes: ['nats-2:/data', *nats-config]
  nats-3:
    <<: *nats
    hostname: nats-3
    command: ['--config', '/etc/nats/cluster.conf', '--name', 'nats-3', '-js', '-sd', '/data']
    volumes: ['nats-3:/data', *nats-config]

  postgres:
    image: postgres:16-alpine
    restart: unless-stopped
    environment:
      POSTGRES_USER: metad
      POSTGRES_DB: metad
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-metad}
    volumes: ['postgres:/var/lib/postgresql/data']
    healthcheck:
      test: ['CMD', 'pg_isready', '--username', 'metad']
      interval: 2s
      timeout: 2s
      retries: 30

  prometheus:
    image: prom/prometheus:v2.55.1
    restart: unless-stopped
    volumes:
      - './deploy/prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro'
      - './deploy/prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro'
      - './deploy/compose/prometheus-token:/etc/prometheus/token:ro'
      - 'prometheus:/prometheus'
    ports: ['127.0.0.1:9090:9090']

  grafana:
    image: grafana/grafana:11.3.1
    restart: unless-stopped
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:-metad}
      GF_USERS_ALLOW_SIGN_UP: 'false'
      GF_ANALYTICS_REPORTING_ENABLED: 'false'
    volumes:
      - './deploy/grafana/provisioning:/etc/grafana/provisioning:ro'
      - './deploy/grafana/dashboards:/var/lib/grafana/dashboards:ro'
      - 'grafana:/var/lib/grafana'
    depends_on:
      prometheus: { condition: service_started }
    ports: ['127.0.0.1:3000:3000']

volumes:
  n1: {}
  n2: {}
  n3: {}
  nats-1: {}
  nats-2: {}
  nats-3: {}
  postgres: {}
  prometheus: {}
  grafana: {}
