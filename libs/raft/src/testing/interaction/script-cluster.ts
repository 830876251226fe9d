import { asNodeName, type NodeName } from '@metad/foundation';
import type { ConfState, Message, Replica, ReplicaOptions } from '../../core/index.js';
import { MemoryLog } from '../memory-log.js';
import { createConfState } from '../replica-group.js';
import { ScriptNode } from './script-node.js';
import { formatMessage, formatReplicaStatus } from './format.js';
import { ScriptNetwork } from './script-network.js';

/**
 * Maximum number of message delivery rounds. A test script fails if the replicas are still
 * exchanging messages after this many rounds.
 */
const settleRoundsMax = 1_000;

/**
 * The cluster on which one Raft test script runs: its replicas, its network and the output printed
 * so far.
 */
export class ScriptCluster {
  readonly actors = new Map<NodeName, ScriptNode>();
  readonly wires = new ScriptNetwork();
  tracing = false;
  private lines: string[] = [];
  bootstrap: ConfState = createConfState([]);
  private overrides: Partial<ReplicaOptions> = {};

  readonly print = (line: string): void => {
    this.lines.push(line);
  };

  takeLines(): readonly string[] {
    return this.lines.splice(0);
  }

  open(voters: readonly NodeName[], learners: readonly NodeName[], overrides: object): void {
    this.bootstrap = createConfState(voters, learners);
    this.overrides = overrides;
    for (const name of [...voters, ...learners]) this.add(name);
  }

  /** Adds a replica with an empty log and the group's initial membership, like a new node. */
  add(name: NodeName): void {
    const seed = this.actors.size + 1;
    const log = new MemoryLog(this.bootstrap);
    const actor = new ScriptNode(name, log, { ...this.overrides, seed }, this.print);
    actor.start();
    this.actors.set(name, actor);
  }

  actor(name: string | undefined): ScriptNode {
    const actor = this.actors.get(asNodeName(name ?? ''));
    if (actor === undefined) throw new Error(`the script has no replica named ${name}`);
    return actor;
  }

  /** Returns the replica with this name. Throws if the replica is not running. */
  replica(name: string | undefined): Replica {
    const { replica } = this.actor(name);
    if (replica === null) throw new Error(`${name} does not run`);
    return replica;
  }

  work(): void {
    for (const actor of this.actors.values()) this.wires.send(actor.work());
  }

  deliver(messages: readonly Message[]): void {
    for (const message of messages) {
      if (this.tracing) this.print(`  ${formatMessage(message)}`);
      const refusal = this.actors.get(message.to)?.replica?.step(message) ?? null;
      if (refusal !== null) this.print(`${message.to} refuses: ${refusal}`);
      this.work();
    }
  }

  /** Delivers messages until no deliverable message remains. */
  settle(): void {
    this.work();
    for (let round = 0; round < settleRoundsMax; round += 1) {
      const free = this.wires.takeFree();
      if (free.length === 0) return;
      this.deliver(free);
    }
    throw new Error(
      `the replicas still exchange messages after ${settleRoundsMax} delivery rounds`,
    );
  }

  status(name: NodeName): string {
    const actor = this.actor(name);
    if (actor.replica === null) return `${name} is down`;
    const status = actor.replica.status();
    return formatReplicaStatus(status, actor.termAt(status.lastIndex));
  }
}
