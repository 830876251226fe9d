import { resolve } from 'node:path';
import { NodeDirectory } from './node-directory.js';
import { PartitionHistory } from './partition-history.js';
import { applyOrExplain, replayPartition } from './replay-partition.js';
import { SourceError } from './source-error.js';
import type { FirstReleaseSource, SourcePartition } from './source-types.js';
import { applySystemEntry, restoreSystemState, type SystemState } from './state/system-state.js';

type Warn = (warning: string) => void;

/**
 * Opens the data directories of a stopped cluster of release 0.1 without writing
 * to them. Throws `SourceError` if the directories may lack an acknowledged command.
 */
export async function openFirstReleaseSource(
  paths: readonly string[],
): Promise<FirstReleaseSource> {
  const directories = paths.map((path) => reading(path, () => new NodeDirectory(resolve(path))));
  const name = commonClusterName(directories);
  assertDistinctNodes(directories);
  const close = (): void => directories.forEach((directory) => directory.close());
  try {
    for (const directory of directories) reading(directory.path, () => directory.recover());
    const warnings = directories.flatMap((directory) => directory.warnings);
    const warn: Warn = (warning) => void (warnings.includes(warning) || warnings.push(warning));
    const { clusterId, incarnation, featureLevel, members, map } = await readSystemState(
      directories,
      warn,
    );
    const partitions = map.partitions.map(({ partition, voters }) =>
      openPartition(partition, voters, directories, warn),
    );
    return {
      cluster: { name, clusterId, incarnation, featureLevel, members, map },
      directories: directories.map(({ node, path }) => ({ node, path })),
      partitions,
      warnings,
      assertUnchanged() {
        for (const directory of directories) {
          reading(directory.path, () => directory.assertUnchanged());
        }
      },
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

/** Runs `read`, and turns errors of the file system and of recovery into `SourceError`. */
function reading<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (error instanceof SourceError) throw error;
    const { message } = error as Error;
    throw new SourceError('UNREADABLE', `cannot read ${path}: ${message}`, { cause: error });
  }
}

function commonClusterName([first, ...rest]: readonly NodeDirectory[]): string {
  if (first === undefined) throw new SourceError('NO_MAJORITY', 'no data directory was given');
  const other = rest.find(({ stamp }) => stamp.cluster !== first.stamp.cluster);
  if (other === undefined) return first.stamp.cluster;
  throw new SourceError(
    'DIFFERENT_CLUSTERS',
    `${first.path} belongs to cluster ${first.stamp.cluster}, but ${other.path} belongs to ` +
      `cluster ${other.stamp.cluster}`,
  );
}

function assertDistinctNodes(directories: readonly NodeDirectory[]): void {
  const pathsByNode = new Map<string, string>();
  for (const { node, path } of directories) {
    const earlier = pathsByNode.get(node);
    if (earlier !== undefined) {
      const message = `${earlier} and ${path} both belong to node ${node}. Name each node once`;
      throw new SourceError('DUPLICATE_NODE', message);
    }
    pathsByNode.set(node, path);
  }
}

async function readSystemState(
  directories: readonly NodeDirectory[],
  warn: Warn,
): Promise<SystemState> {
  const replicas = directories.map((directory) => directory.replica(0));
  // Release 0.1 could not change members, so every log has the initial voters.
  const voters =
    replicas.map(({ log }) => log?.snapshot.voters).find((names) => names?.length) ??
    replicas.map(({ node }) => node);
  const history = new PartitionHistory(0, voters, replicas, warn);
  let state = history.restoreSnapshot(restoreSystemState);
  for await (const entry of history.entries()) {
    state = applyOrExplain(0, entry, () => applySystemEntry(state, entry));
  }
  if (state === null) {
    const message =
      'the directories contain no cluster: the nodes never completed their first start';
    throw new SourceError('INCOMPLETE', message);
  }
  for (const directory of directories) assertRegistered(directory, state.identities, directories);
  history.assertComplete();
  return state;
}

/**
 * Throws unless partition 0 knows the directory. Cluster and node names do not prove that, because
 * many clusters use the default names, and a directory may have been emptied and used again.
 */
function assertRegistered(
  directory: NodeDirectory,
  identities: SystemState['identities'],
  directories: readonly NodeDirectory[],
): void {
  const isRegistered = (each: NodeDirectory): boolean =>
    identities[each.node] === reading(each.path, () => each.readIdentity());
  if (isRegistered(directory)) return;
  const member = directories.find(isRegistered);
  const cluster = member === undefined ? 'its cluster' : `the cluster of ${member.path}`;
  throw new SourceError(
    'DIFFERENT_CLUSTERS',
    `${directory.path} is not the directory with which node ${directory.node} joined ${cluster}. ` +
      'It belongs to another cluster of the same name, or it was emptied or never used',
  );
}

function openPartition(
  partition: number,
  voters: readonly string[],
  directories: readonly NodeDirectory[],
  warn: Warn,
): SourcePartition {
  const replicas = directories.map((directory) => directory.replica(partition));
  const history = new PartitionHistory(partition, voters, replicas, warn);
  history.assertComplete();
  const { node, snapshotIndex, lastIndex, lastTerm } = history;
  const absent = voters.filter((voter) => !replicas.some((replica) => replica.node === voter));
  if (snapshotIndex > 0 && absent.length > 0) {
    warn(`the directory of ${absent.join(' or ')} was not given and may contain earlier history`);
  }
  const replay: SourcePartition['replay'] = () => replayPartition(history);
  return { partition, node, snapshotIndex, lastIndex, lastTerm, replay };
}
