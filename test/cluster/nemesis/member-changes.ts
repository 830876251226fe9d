import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Random } from '@metad/foundation';
import { eventually } from '../process/child.js';
import type { MetadNode } from '../process/metad-node.js';
import type { Cluster } from '../topology/cluster.js';
import type { Administration } from '../verify/administration.js';

/** Timeout of one step of a member change. It is long because faults may prevent a quorum. */
const stepMsMax = 300_000;

interface MemberList {
  readonly items: readonly { readonly node: string; readonly state: string }[];
}

/**
 * Removes a random member and adds it again with an empty disk, over and over, while the other
 * faults are injected. With a replication factor, each of these changes moves replicas.
 */
export class MemberChanges {
  /** The number of members that were removed and added again. */
  completed = 0;
  private isRunning = true;
  private loop: Promise<string[]> = Promise.resolve([]);

  constructor(
    private readonly cluster: Cluster,
    private readonly administration: Administration,
    private readonly random: Random,
    private readonly say: (line: string) => void,
  ) {}

  start(): void {
    this.loop = this.repeat().then(
      () => [],
      (error: unknown) => [`member change: ${String(error)}`],
    );
  }

  /** Waits until the member that is being changed has joined again. Returns the failures. */
  stop(): Promise<string[]> {
    this.isRunning = false;
    return this.loop;
  }

  private async repeat(): Promise<void> {
    const { nodes } = this.cluster;
    while (this.isRunning) {
      const node = nodes[this.random.below(nodes.length)] as MetadNode;
      await this.remove(node);
      await this.add(node);
      this.completed += 1;
    }
  }

  private async remove(node: MetadNode): Promise<void> {
    this.say(`removing ${node.name}`);
    this.cluster.leaving.add(node);
    await this.until(`${node.name} to be removed`, async () => {
      const state = await this.stateOf(node);
      if (state === 'member') await this.ask('member', 'remove', { node: node.name });
      return state === undefined;
    });
    // The end of a fault can restart the process at any time.
    while (node.alive) await node.end('SIGKILL');
    for (const name of readdirSync(node.dataDirectory)) {
      rmSync(join(node.dataDirectory, name), { recursive: true });
    }
    node.launch();
    this.cluster.leaving.delete(node);
  }

  private async add(node: MetadNode): Promise<void> {
    this.say(`adding ${node.name}`);
    await this.until(`${node.name} to join`, async () => {
      const state = await this.stateOf(node);
      if (state === undefined || state === 'asks')
        await this.ask('member', 'add', { node: node.name });
      return state === 'member';
    });
    await this.until(`the replicas to settle after ${node.name} has joined`, async () => {
      return (await this.ask<{ settled: boolean }>('cluster', 'replicas')).settled;
    });
  }

  private async stateOf({ name }: MetadNode): Promise<string | undefined> {
    const { items } = await this.ask<MemberList>('member', 'list');
    return items.find(({ node }) => node === name)?.state;
  }

  /** Sends an admin request to a random node. */
  private ask<Reply>(noun: string, verb: string, body: object = {}): Promise<Reply> {
    return this.administration.ask(this.random.below(this.cluster.nodes.length), noun, verb, body);
  }

  private async until(what: string, isDone: () => Promise<boolean>): Promise<void> {
    await eventually(what, isDone, stepMsMax, 500);
  }
}
