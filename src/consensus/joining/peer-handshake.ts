import { Inject, Injectable } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import { z } from 'zod';
import {
  formatGatheredNamespaces,
  SYSTEM_PARTITION,
  type NatsSubjectBuilders,
} from '@metad/contract';
import { asNodeName, type NodeName } from '@metad/foundation';
import { NotAdmitted, supersedes, type JoinHandshake, type ReportedMembership } from '@metad/raft';
import {
  NATS_CONNECTION,
  NATS_SUBJECTS_TOKEN,
  NODE_CONFIGURATION_TOKEN,
} from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { BestEffortBroadcaster } from '../../transport/nats/best-effort-broadcaster.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { configuredLayout, findLayoutObstacle, type Founder } from './configured-layout.js';
import { FoundingGuard } from './founding-guard.js';
import { ANY_NODE, PeerAdminClient } from '../../transport/nats/peer-admin-client.js';

const helloTimeoutMs = 1_000;
/** Maximum number of former incarnations that a peer accepts in a handshake. */
const formerMax = 64;

const announcementSchema = z.object({
  node: z.string().regex(/^[A-Za-z0-9_-]{1,64}$/),
  incarnation: z.string(),
  former: z.array(z.string()).max(formerMax),
});

/** Says that a node belongs to a restored incarnation of the cluster. */
export type IncarnationAnnouncement = z.infer<typeof announcementSchema>;

/** A handshake with the settings that the layout and replica placement need. */
export interface NodeHandshake extends JoinHandshake, Founder {
  readonly zone?: string;
  readonly tables?: Configuration['tables'];
  /** True if the node's cluster has a replication factor. */
  readonly hasFactor?: boolean;
}

/** Returns the error that stops a node with its own tables in a cluster with a replication factor. */
export const ownTablesError = (node: string): NotAdmitted =>
  new NotAdmitted(
    `${node} has its own tables, but the cluster has a replication factor, so those tables would ` +
      `lack the partitions that ${node} does not hold. Start ${node} with METAD_TABLES=shared ` +
      '(replicas-need-shared-tables)',
  );

/** Returns the name of any node of the cluster that is ready, or null if none answers. */
export async function findServingNode(
  peers: PeerAdminClient,
  cluster: string,
): Promise<NodeName | null> {
  type Description = Pick<JoinHandshake, 'node' | 'cluster'>;
  const reply = await peers.askOrNull<Description>(ANY_NODE, 'node', 'describe', {});
  return reply?.cluster === cluster ? asNodeName(reply.node) : null;
}

/**
 * Exchanges `node.hello` handshakes with peers. From the replies, a node learns whether the cluster
 * has been bootstrapped and who its members are.
 */
@Injectable()
export class PeerHandshake {
  /**
   * Reaches the nodes of other incarnations, whose names this node may not know. An announcement is
   * only a hint: the receiver checks it with a handshake.
   */
  readonly announcements: BestEffortBroadcaster<IncarnationAnnouncement>;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    private readonly raft: RaftNodeResources,
    private readonly machines: PartitionStateMachines,
    private readonly peers: PeerAdminClient,
    @Inject(NATS_CONNECTION) connection: NatsConnection,
    @Inject(NATS_SUBJECTS_TOKEN) subjects: NatsSubjectBuilders,
    private readonly foundingGuard: FoundingGuard,
  ) {
    // The other topics are PostgreSQL schema names, which contain no hyphen.
    const subject = subjects.hints(configuration.cluster, 'cluster-incarnation');
    this.announcements = new BestEffortBroadcaster(connection, subject, announcementSchema);
  }

  /**
   * Builds this node's handshake message, which contains its identity and the member list that it
   * knows.
   */
  hello(): NodeHandshake {
    const { node, cluster, members, partitions, replicas, zone, tables } = this.configuration;
    const { machines } = this;
    const { disk, log, node: raft } = this.raft;
    const found = log.recovered();
    const system = found.find(({ partition }) => partition === SYSTEM_PARTITION);
    const commit = raft.status(SYSTEM_PARTITION)?.commit ?? system?.hardState.commit ?? 0;
    // Until the system partition commits its first entry, the cluster's initial members are
    // recorded only in the data directory, so report them from there.
    const disks = commit === 0 ? disk.members?.disks : undefined;
    return {
      node,
      cluster,
      members,
      partitions,
      gathered: formatGatheredNamespaces(configuredLayout(this.configuration).gathered),
      ...(replicas !== 'all' && { replicas }),
      ...(zone !== null && { zone }),
      tables,
      ...(machines.system.state()?.placement !== undefined && { hasFactor: true }),
      ...this.reportedMembers(),
      identity: disk.own,
      hasLog: found.length > 0 || raft.partitions().length > 0,
      forgotten: [...disk.forgotten],
      began: machines.system.state()?.began ?? (disks ? { disks, partitions } : null),
      foundingObstacle: this.foundingGuard.obstacle,
    };
  }

  private reportedMembers(): ReportedMembership & Pick<JoinHandshake, 'restored'> {
    const { members } = this.machines;
    if (members === null) return { disks: null, asOf: 0 };
    const { disks, asOf, incarnation = null, former = [] } = members;
    if (asOf === 0 && incarnation !== null)
      return { disks, asOf, restored: { incarnation, former } };
    return { ...members, former: former.slice(-formerMax) };
  }

  /** Records on this node's disk that a newer incarnation of the cluster exists. */
  markSuperseded(reason: string): Promise<void> {
    return this.raft.disk.markSuperseded(reason);
  }

  findServingNode(): Promise<NodeName | null> {
    return findServingNode(this.peers, this.configuration.cluster);
  }

  /**
   * Sends a `node.hello` handshake to one peer and records the member list in the reply. Returns
   * null if the peer does not reply.
   */
  async greet(peer: NodeName): Promise<NodeHandshake | null> {
    const own = this.hello();
    const reply = await this.peers.askOrNull<NodeHandshake>(
      peer,
      'node',
      'hello',
      own,
      helloTimeoutMs,
    );
    if (reply === null) return null;
    if (reply.hasFactor === true && own.tables === 'own' && !own.hasLog)
      throw ownTablesError(own.node);
    // A node with data cannot follow a newer incarnation. If it adopted that member list, it would
    // report the newer incarnation as its own.
    const isOfNewer = own.hasLog && supersedes(reply, own.restored ?? own);
    if (reply.disks !== null && !isOfNewer) this.machines.recordMembers(reply);
    const foundingObstacle = findLayoutObstacle(own, reply);
    return foundingObstacle === undefined ? reply : { ...reply, foundingObstacle };
  }

  /**
   * Sends a `node.hello` handshake to every other known node: current members, nodes that are
   * waiting to join, removed members and `further` ones. Returns the replies that arrive in time.
   */
  async greetAll(further: readonly string[] = []): Promise<readonly NodeHandshake[]> {
    const { system, members } = this.machines;
    const { members: expected = [], forgotten } = system.state() ?? {};
    const known = [...expected.map(({ node }) => node), ...Object.keys(forgotten ?? {})];
    const names = [...Object.keys(members?.disks ?? {}), ...known];
    // A node of another incarnation can have this node's name, so `further` is not filtered.
    const others = new Set([
      ...names.filter((name) => name !== this.configuration.node),
      ...further,
    ]);
    const replies = await Promise.all([...others].map((peer) => this.greet(asNodeName(peer))));
    return replies.filter((reply): reply is NodeHandshake => reply !== null);
  }
}
