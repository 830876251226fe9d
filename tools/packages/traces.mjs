import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findOrigins } from './source-map.mjs';

/** At this size, the cache of places is emptied. */
const cachedPlacesMax = 2_000;

/**
 * Makes stack traces refer to the original sources instead of the script `name`, which was loaded
 * from `file`. The source map is read only for a trace with a place that has not occurred before.
 * `--enable-source-maps` would keep 18 MiB in memory from the start.
 */
export function enableSourceMappedTraces(name, file) {
  const pattern = new RegExp(`${name}:(\\d+):(\\d+)`, 'g');
  const cache = new Map();

  function addToCache(matches) {
    const places = matches.map(([, line, column]) => ({ line: +line, column: +column }));
    const origins = findOrigins(JSON.parse(readFileSync(`${file}.map`, 'utf8')), places);
    for (const [at, [text]] of matches.entries()) {
      const { source, line, column } = origins[at] ?? {};
      cache.set(text, source && `${join(dirname(file), source)}:${line}:${column}`);
    }
  }

  Error.prepareStackTrace = (error, calls) => {
    const trace = [String(error), ...calls.map((call) => `    at ${call}`)].join('\n');
    if (cache.size >= cachedPlacesMax) cache.clear();
    const unknown = [...trace.matchAll(pattern)].filter(([text]) => !cache.has(text));
    try {
      if (unknown.length > 0) addToCache(unknown);
    } catch {
      // The source map is missing, or the process has no free file descriptor to read it. The trace
      // then keeps the places in the bundle.
    }
    return trace.replace(pattern, (text) => cache.get(text) ?? text.replace(name, () => file));
  };
}
