import { readFileSync } from 'node:fs';
import { cpus, release, totalmem } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../../test/cluster/process/metad-node.js';
import type { Versions } from '../peers/versions.js';

export interface Machine {
  readonly date: string;
  /** The version of metad that was measured. */
  readonly metad: string;
  readonly processors: string;
  readonly memoryGiB: number;
  readonly kernel: string;
  readonly node: string;
  /** The versions of the other servers, which `saveReport` adds. Older results may lack them. */
  readonly programs?: Versions;
}

export function describeMachine(): Machine {
  const models = cpus();
  const manifest = readFileSync(join(packageRoot(), 'package.json'), 'utf8');
  return {
    date: new Date().toISOString().slice(0, 16),
    metad: (JSON.parse(manifest) as { version: string }).version,
    processors: `${models.length} × ${models[0]?.model ?? 'unknown'}`,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: release().split('-')[0] ?? release(),
    node: process.version,
  };
}
