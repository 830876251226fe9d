/**
 * The health check of the container image. Exits with 0 if the node that the environment configures
 * answers `/livez`. It runs every few seconds, so it does not load the node's configuration module.
 */
const { env } = process;
// A node that listens on `::` serves IPv4 too, and ::1 does not exist where IPv6 is turned off.
const WILDCARDS = ['0.0.0.0', '::'];

const host = env.METAD_HTTP_HOST || '127.0.0.1';
const httpPort = Number(env.METAD_HTTP_PORT || 8080);
const probePort = Number(env.METAD_PROBE_PORT || httpPort + 1000);
const { get } = await import(env.METAD_HTTP_TLS_CERT ? 'node:https' : 'node:http');

function fail(reason) {
  process.stderr.write(`/livez failed: ${reason}\n`);
  process.exit(1);
}

get(
  {
    host: WILDCARDS.includes(host) ? '127.0.0.1' : host,
    // A probe port of 0 or above 65,535 makes the node pick a random one, so use the HTTP port.
    port: probePort === 0 || probePort > 65_535 ? httpPort : probePort,
    path: '/livez',
    // The certificate names the service and not this address. The request contains no secret.
    rejectUnauthorized: false,
  },
  ({ statusCode }) => (statusCode === 200 ? process.exit(0) : fail(`status ${statusCode}`)),
).on('error', (error) => fail(error.message));
