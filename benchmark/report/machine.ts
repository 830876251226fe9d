import { readFileSync } from 'node:fs';
import { cpus, release, totalmem } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../../test/cluster/process/metad-node.js';

export interface Machine {
  readonly date: string;
  /** The version of metad that was measured. */
  readonly metad: string;
  readonly processors: string;
  readonly memoryGiB: number;
  readonly kernel: string;
  readonly node: string;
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
