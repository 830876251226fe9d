#!/usr/bin/env node
/** Entry point of `npm run demo`, which runs a local cluster with the example control plane. */
import { run } from './run.mjs';

await run('tools/demo/main.js', 'always');
