import { parseJson } from '@metad/foundation';

const timeoutMs = 5_000;
const bytesMax = 256 * 1024;

/** Fetches JSON from `url`. Rejects on a timeout, a redirect, or an oversized or invalid body. */
export async function fetchJsonWithLimits(
  url: string,
  bearerToken: string | null,
): Promise<unknown> {
  const headers = {
    // The Kubernetes API server offers its keys only as the second media type.
    accept: 'application/json, application/jwk-set+json',
    ...(bearerToken !== null && { authorization: `Bearer ${bearerToken}` }),
  };
  const signal = AbortSignal.timeout(timeoutMs);
  const response = await fetch(url, { headers, signal, redirect: 'error' });
  if (!response.ok || response.body === null)
    throw new Error(`${url} returned HTTP ${response.status}`);
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`the response is larger than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return parseJson(Buffer.concat(chunks).toString());
}
