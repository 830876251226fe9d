import { Inject, Injectable } from '@nestjs/common';
import { invariant, PeriodicTask, type Clock } from '@metad/foundation';
import { describeFailure, isMisconfiguration } from '@metad/projection';
import { CLOCK, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { findNodeSecretWeakness } from '@metad/settings/node-secret.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';

const checkIntervalMs = 2_000;

/**
 * Resolves with a description of another cluster's tables in the database and of the way to keep that
 * cluster's data, or with null if there are none. Must reject if the database does not answer.
 *
 * A node looks in its own schema. If that has the default name, the node also looks for a cluster
 * of the same name in the schemas `metad` and `metad_<member>`, as far as its role may read them.
 */
export type TablesCheck = () => Promise<string | null>;

type Settings = Pick<
  Configuration,
  'node' | 'members' | 'database' | 'guardsFounding' | 'nodeSecrets' | 'allowsSampleSecret'
>;

/**
 * Forbids a new cluster of several nodes without a sound node secret, and implements
 * `METAD_FOUNDING_GUARD`. Empty disks beside the tables of a cluster usually mean that the cluster has
 * lost its disks, and a new cluster would then serve as if there were no records.
 *
 * A node that has never joined a cluster checks its database in the background, and reports the
 * result in its handshake. Only the decision to found a cluster reads that result, so joining never
 * waits for the database. The tables of the new cluster cannot be an obstacle, because they are
 * created after that decision has been stored.
 */
@Injectable()
export class FoundingGuard {
  private readonly rounds: PeriodicTask;
  private check: TablesCheck | undefined;
  private finding: string | undefined;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN)
    private readonly configuration: Settings,
    @Inject(RaftNodeResources) private readonly raft: Pick<RaftNodeResources, 'disk'>,
    @Inject(CLOCK) clock: Clock,
  ) {
    this.finding = `the database of ${configuration.node} has not answered yet`;
    this.rounds = new PeriodicTask(clock, checkIntervalMs, () => this.round());
  }

  /** The reason why this node forbids a new cluster, if it does. */
  get obstacle(): string | undefined {
    if (this.raft.disk.members !== null) return undefined;
    return this.findSecretObstacle() ?? (this.applies ? this.finding : undefined);
  }

  /** The projection module supplies the check, because it knows the tables. */
  useCheck(check: TablesCheck): void {
    this.check = check;
  }

  start(): void {
    if (this.applies) this.rounds.start(0);
  }

  /** Does not wait for a running check. An obstacle remains, so that a stopping node founds nothing. */
  stop(): void {
    void this.rounds.stop();
  }

  private get applies(): boolean {
    const { guardsFounding, database } = this.configuration;
    return guardsFounding && database !== null && this.raft.disk.members === null;
  }

  private findSecretObstacle(): string | undefined {
    const { node, members, nodeSecrets, allowsSampleSecret } = this.configuration;
    const weakness = findNodeSecretWeakness(nodeSecrets, allowsSampleSecret);
    if (weakness === null || members.length === 1) return undefined;
    return (
      `METAD_NODE_SECRET ${weakness} on ${node}, so another user of the broker could act as a node. ` +
      'Give all nodes the same secret from `openssl rand -base64 32`, and start them again'
    );
  }

  private async round(): Promise<void> {
    invariant(this.check !== undefined, 'a node with a database can check its tables');
    const subject = `the database of ${this.configuration.node}`;
    try {
      const tables = await this.check();
      this.finding =
        tables === null
          ? undefined
          : `in ${subject}, ${tables}. To start an empty cluster instead, choose another ` +
            'DATABASE_SCHEMA or set METAD_FOUNDING_GUARD=off';
    } catch (error) {
      const problem = isMisconfiguration(error)
        ? 'cannot be used'
        : 'cannot be checked for the tables of another cluster';
      this.finding = `${subject} ${problem}: ${describeFailure(error)}`;
    }
  }
}
