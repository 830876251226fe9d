#!/usr/bin/env node
/** Entry point of `npm start`, which runs a complete cluster on the local machine. */
import { run } from './run.mjs';

await run('tools/dev-cluster/launcher/main.js', 'always');
