import type { HttpSettings } from '../config/configuration.js';

/** For each system error code of `listen`, the setting to fix and an explanation. */
const MEANINGS: Readonly<Record<string, readonly [variable: string, what: string]>> = {
  EADDRINUSE: ['METAD_HTTP_PORT', 'the port is already in use'],
  EACCES: ['METAD_HTTP_PORT', 'permission denied'],
  EADDRNOTAVAIL: ['METAD_HTTP_HOST', 'this machine has no such address'],
  ENOTFOUND: ['METAD_HTTP_HOST', 'the host name is unknown'],
  EAI_AGAIN: ['METAD_HTTP_HOST', 'the host name could not be resolved'],
};

interface ListenErrorReport {
  readonly message: string;
  readonly about: { readonly variable: string; readonly code: string };
}

/** Explains a failure to listen and names the setting at fault. Rethrows unrelated errors. */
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
