import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  BACKUP_TEXT_CHARS_MAX,
  type BackupFailure,
  type BackupVerification,
  type BackupVerificationResult,
} from '@metad/contract';
import { latestBackupFailures, latestBackupVerifications } from '@metad/contract/status';
import { withBackupRun } from '@metad/state-machine';
import type { VerificationRecord } from '@metad/backup/tracked-backup.js';
import { CliRejectedError } from '@metad/terminal/errors.js';
import type { MetactlSession } from '../session/metactl-session.js';

type WithSession = <Result>(use: (session: MetactlSession) => Promise<Result>) => Promise<Result>;

/** After the first reply, the other members get this long, so that a frozen one delays no backup. */
const otherRepliesMs = 500;

interface Cluster {
  readonly session: MetactlSession;
  readonly incarnation: string;
  readonly members: readonly string[];
}

/**
 * The cluster's record of one backup's verification and failures. Each request goes to every member,
 * because each keeps its own record while the cluster has no majority.
 */
export class ClusterVerificationRecord implements VerificationRecord {
  private readonly place: string;

  constructor(
    place: string,
    private readonly withSession: WithSession,
  ) {
    const name = place.startsWith('s3://') ? place.replace(/\/+$/, '') : resolve(place);
    this.place = name.slice(-BACKUP_TEXT_CHARS_MAX);
  }

  read(incarnation?: string): Promise<BackupVerification | null> {
    return this.withCluster(async (cluster) =>
      incarnation === undefined || incarnation === cluster.incarnation ? this.find(cluster) : null,
    );
  }

  write({ fault, replayed }: BackupVerificationResult, incarnation: string | null): Promise<void> {
    return this.withCluster(async (cluster) => {
      if (incarnation !== null && incarnation !== cluster.incarnation)
        throw new CliRejectedError('the backup is of another cluster, or precedes a restore');
      // A lost manifest counts only in a place that the cluster knows, because the path may be mistyped.
      if (incarnation === null && (await this.find(cluster)) === null) return;
      const result = { fault: fault?.slice(0, BACKUP_TEXT_CHARS_MAX) ?? null, replayed };
      await askMembers(cluster, 'note-verification', { place: this.place, result });
    });
  }

  noteFailure(step: BackupFailure['step'], message: string, incarnation?: string): Promise<void> {
    const { place } = this;
    const error = message.slice(0, BACKUP_TEXT_CHARS_MAX);
    return this.withCluster(async (cluster) => {
      if (incarnation !== undefined && incarnation !== cluster.incarnation) return;
      const { failures } = await readKnown(cluster);
      // A continuous backup would otherwise add to the log and to the audit log every few seconds.
      const isKnown = failures.some(
        (one) => one.place === place && one.step === step && one.error === error,
      );
      if (!isKnown) await askMembers(cluster, 'note-run', { place, step, error });
    });
  }

  noteSuccess(): Promise<void> {
    const { place } = this;
    return this.withCluster(async (cluster) => {
      // A login that may not read the record has reported no failure either.
      const known = await readKnown(cluster).catch(() => null);
      if (known === null) return;
      const run = { place, step: 'create', error: null } as const;
      const remaining = withBackupRun(known.failures, { ...run, at: 0 }, known.verifications);
      if (remaining.length < known.failures.length) await askMembers(cluster, 'note-run', run);
    });
  }

  forget(): Promise<void> {
    const { place } = this;
    return this.withCluster(async (cluster) => {
      const { verifications, failures } = await readKnown(cluster);
      if (![...verifications, ...failures].some((one) => one.place === place))
        throw new CliRejectedError(`the cluster knows no verification of ${place}`);
      await askMembers(cluster, 'note-verification', { place, result: null });
    });
  }

  private async find(cluster: Cluster): Promise<BackupVerification | null> {
    const { verifications } = await readKnown(cluster);
    return verifications.find(({ place }) => place === this.place) ?? null;
  }

  private withCluster<Result>(use: (cluster: Cluster) => Promise<Result>): Promise<Result> {
    return this.withSession(async (session) => {
      const reply: unknown = await session.adminOfAny('backup', 'cluster');
      return use({ ...(reply as Omit<Cluster, 'session'>), session });
    });
  }
}

async function readKnown(cluster: Cluster) {
  const replies = (await askMembers(cluster, 'verifications', {})) as {
    items: BackupVerification[];
    failures: BackupFailure[];
  }[];
  const nodes = replies.map(({ items, failures }) => ({
    backupVerifications: items,
    backupFailures: failures,
  }));
  return {
    verifications: latestBackupVerifications(nodes),
    failures: latestBackupFailures(nodes),
  };
}

/** Returns the successful replies, and throws if there is none. */
async function askMembers(
  { session, members }: Cluster,
  verb: string,
  body: object,
): Promise<unknown[]> {
  const replies: unknown[] = [];
  const requests = members.map(async (node) =>
    replies.push(await session.admin(node, 'backup', verb, body)),
  );
  const errors = await Promise.any(requests).then(
    () => [],
    (all: AggregateError) => all.errors as Error[],
  );
  await Promise.race([Promise.allSettled(requests), sleep(otherRepliesMs, null, { ref: false })]);
  if (replies.length > 0) return replies;
  throw errors[0] ?? new CliRejectedError('the cluster has no members');
}
