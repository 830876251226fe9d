#!/usr/bin/env node
/** Entry point of `metactl`, the command-line tool for operators. */
import { run } from './run.mjs';

await run('libs/metactl/src/main.js', 'if missing');
