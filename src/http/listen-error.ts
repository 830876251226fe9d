import type { HttpSettings } from '@metad/settings/configuration.js';

/**
 * Maps each system error code that `listen` can report to the environment variable to correct and
 * an explanation for the operator.
 */
const MEANINGS: Readonly<Record<string, readonly [variable: string, what: string]>> = {
  EADDRINUSE: ['METAD_HTTP_PORT', 'the port is already in use'],
  EACCES: ['METAD_HTTP_PORT', 'permission denied'],
  EADDRNOTAVAIL: ['METAD_HTTP_HOST', 'this machine has no such address'],
  EAFNOSUPPORT: ['METAD_HTTP_HOST', 'this machine has no IPv6'],
  ENOTFOUND: ['METAD_HTTP_HOST', 'the host name is unknown'],
  EAI_AGAIN: ['METAD_HTTP_HOST', 'the host name could not be resolved'],
};

interface ListenErrorReport {
  readonly message: string;
  readonly about: { readonly variable: string; readonly code: string };
}

/**
 * Converts an error from the HTTP server's `listen` call into a message for the operator, with the
 * environment variable to correct. Rethrows errors that it does not recognize.
 */
export function explainListenError(
  error: unknown,
  { host, port: main }: HttpSettings,
): ListenErrorReport {
  const { code = '', port = main } = error as NodeJS.ErrnoException & { port?: number };
  const meaning = MEANINGS[code];
  if (meaning === undefined) throw error;
  const [named, what] = meaning;
  const isProbes = named === 'METAD_HTTP_PORT' && port !== main;
  const variable = isProbes ? 'METAD_PROBE_PORT' : named;
  const place = `${host.includes(':') ? `[${host}]` : host}:${port}`;
  return { message: `HTTP cannot listen on ${place}: ${what}`, about: { variable, code } };
}
