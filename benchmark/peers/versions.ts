import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { findNatsServer, findPostgres } from '../../tools/dev-cluster/index.js';

export type Program = 'etcd' | 'nats-server' | 'PostgreSQL';
export type Versions = Readonly<Partial<Record<Program, string | undefined>>>;

/** Returns the first version number in a program's output. */
export const parseVersion = (output: string): string | undefined => /\d+(\.\d+)+/.exec(output)?.[0];

function versionOf(program: string | null): string | undefined {
  if (program === null) return undefined;
  const { status, stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return status === 0 ? parseVersion(stdout) : undefined;
}

export const etcdVersion = (): string | undefined => versionOf('etcd');
export const brokerVersion = (): string | undefined => versionOf(findNatsServer());

/** Returns the versions of the servers that a benchmark would start. A missing program has none. */
export async function findVersions(): Promise<Versions> {
  const postgres = await findPostgres().catch(() => null);
  return {
    etcd: etcdVersion(),
    'nats-server': brokerVersion(),
    PostgreSQL: versionOf(postgres && join(postgres, 'postgres')),
  };
}

export const withVersion = (name: string, version: string | undefined): string =>
  `${name} ${version ?? '(version unknown)'}`;
