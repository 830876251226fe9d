# Image for a metad node (`metad serve`) and metactl. Runs as non-root and writes only to /data.
FROM node:24-bookworm-slim AS build
WORKDIR /build
COPY package.json package-lock.json ./
# The prepare script needs the sources, which are copied later so that this layer stays cached.
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json tsconfig.build.json nest-cli.json .swcrc ./
COPY src src
COPY libs libs
COPY migrations migrations
COPY tools/packages tools/packages
RUN npm run -s build \
 && npm prune --omit=dev --no-audit --no-fund \
 && npm pkg delete devDependencies \
 && npm sbom --workspaces=false --sbom-format=cyclonedx > sbom.cdx.json

FROM node:24-bookworm-slim
ENV NODE_ENV=production METAD_DATA_DIR=/data METAD_HTTP_HOST=0.0.0.0
# With one malloc arena, a node keeps less freed memory.
ENV MALLOC_ARENA_MAX=1
WORKDIR /metad
# OpenShift runs the image as an arbitrary user in group 0.
RUN mkdir /data && chown node:0 /data && chmod g=u /data \
 && ln -s /metad/src/cli/bin/metad.mjs /usr/local/bin/metad \
 && ln -s /metad/src/cli/bin/metactl.mjs /usr/local/bin/metactl
COPY --from=build /build/node_modules node_modules
COPY --from=build /build/dist dist
# The software bill of materials is stored in /metad/sbom.cdx.json.
COPY --from=build /build/package.json /build/sbom.cdx.json ./
COPY --from=build /build/src/cli/bin src/cli/bin
# `metad init` copies these files.
COPY deploy/prometheus/alerts.yml deploy/prometheus/
COPY deploy/grafana/dashboards deploy/grafana/dashboards
# This is the user `node`. Kubernetes can check `runAsNonRoot` only against a number.
USER 1000
VOLUME /data
EXPOSE 8080 9080
# The node drains on SIGTERM. Allow time for that with stop_grace_period (Compose) or
# terminationGracePeriodSeconds (Kubernetes).
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s \
  CMD ["node", "src/cli/bin/health-check.mjs"]
ENTRYPOINT ["node", "--enable-source-maps", "--max-semi-space-size=64", "--min-semi-space-size=16", "--initial-old-space-size=64", "--heap-growing-percent=100", "dist/src/main.js"]
CMD ["serve"]
