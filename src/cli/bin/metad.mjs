#!/usr/bin/env -S node --max-semi-space-size=16 --min-semi-space-size=4 --initial-old-space-size=64 --heap-growing-percent=100
/** `metad start` runs a whole cluster on this machine; the program of a node does all else. */
import { run } from './run.mjs';

if (process.argv[2] === 'start') {
  process.argv.splice(2, 1);
  await run('tools/dev-cluster/launcher/main.js', 'if missing');
} else {
  if (process.argv.length === 2) process.argv.push('help');
  await run('src/main.js', 'if missing');
}
