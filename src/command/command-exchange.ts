import {
  MetadError,
  mustBeName,
  nameOf,
  namespaceOf,
  parseEnvelope,
  type CommandReply,
  type CommandRequest,
  type RequestBody,
} from '@metad/contract';
import type { NodeName, PartitionId } from '@metad/foundation';
import type { Shares } from '../limits/shares.js';
import type { DropReason, ProposalObserver } from '@metad/raft';
import { asMetadError, type IncomingRequest } from '../transport/incoming-request.js';
import type { Metrics } from '../telemetry/metrics.js';
import type { CommandTrace } from '../telemetry/tracing/command-trace.js';
import { droppedError, unknownError } from '../consensus/proposal-outcome.js';
import {
  replyName,
  replyText,
  toError,
  type Accepted,
  type ApplyResult,
  type PositionScope,
} from '@metad/state-machine';
import type { RoutedCommand } from './command-router.js';
import { isLeaderless, type LeaderSearch, type LeaderSearches } from './leader-search.js';

/**
 * A command that was refused; from status 500 on, one that could not be done, or whose outcome is
 * unknown. What its body said, if it could be read.
 */
export interface CommandRejection {
  readonly namespace: string;
  readonly command: string;
  readonly body: Readonly<Record<string, unknown>> | null;
  readonly error: MetadError;
  readonly via: 'nats' | 'http';
  readonly provedBy: string | null;
}

/** Must not throw. */
export type RejectionListener = (rejection: CommandRejection) => void;

/** A command has a place for each of so many bytes that it begins: they stay in memory. */
const bytesPerPlace = 16 * 1024;

/** What all exchanges of a node have in common. */
export interface CommandDesk {
  readonly metrics: Pick<Metrics, 'commandAnswered'>;
  /** Of commands that have no answer yet. */
  readonly places: Pick<Shares, 'take' | 'release'>;
  readonly rejected: RejectionListener;
}

/** Takes a command on, again and again, while no leader does. */
export interface Seeker {
  readonly searches: LeaderSearches;
  attempt(exchange: CommandExchange): void;
}

/**
 * One command on its way from a request to its answer. Most of them wait for consensus, thousands
 * at a time: one object each, and no promise. Answers once.
 */
export class CommandExchange implements ProposalObserver {
  namespace = '';
  command = '';
  private body: RequestBody | null = null;
  private routed: RoutedCommand | null = null;
  private scope: PositionScope | null = null;
  private search: LeaderSearch | null = null;
  private places = 0;
  private readonly startedAt = performance.now();
  readonly trace: CommandTrace | null;

  /**
   * `partition`: on the own subject of its leader, where names stand in the body and a refusal is
   * the answer; else null.
   */
  constructor(
    private readonly desk: CommandDesk,
    private readonly incoming: IncomingRequest,
    private readonly seeker: Seeker,
    readonly partition: PartitionId | null = null,
  ) {
    this.trace = incoming.beginTrace();
  }

  /** Throws TOO_LARGE, INVALID_ARGUMENT, and OVERLOADED when its namespace has its share. */
  read(): void {
    const isNamed = this.partition === null;
    if (isNamed) {
      const [namespace = '', command = '', user] = this.incoming.names;
      [this.namespace, this.command] = [namespace, command];
      if (user !== undefined) mustBeName('user', user);
    }
    this.body = this.incoming.read();
    const { namespace, command } = this.body.value;
    this.namespace = namespaceOf(isNamed ? this.namespace : null, namespace);
    this.command = nameOf('command', isNamed ? this.command : null, command);
    parseEnvelope(this.body.value);
    const places = Math.ceil(this.body.body.length / bytesPerPlace);
    this.desk.places.take(this.namespace, places);
    this.places = places;
  }

  /** What was read. */
  get request(): CommandRequest {
    return this.body?.value as unknown as CommandRequest;
  }

  /** The bytes that the log will keep. */
  get bytes(): Uint8Array {
    return (this.body as RequestBody).body;
  }

  /** Who was proved to have sent it: here, or at the node that passed it on. */
  get provedBy(): string | null {
    return this.incoming.provedBy;
  }

  /** From here on its end is counted. */
  begin(routed: RoutedCommand, scope: PositionScope): void {
    this.routed = routed;
    this.scope = scope;
  }

  applied(result: unknown): void {
    // The caller is the node that has just applied the entry: no fault of an answer is its own.
    try {
      const scope = this.scope as PositionScope;
      const applied = result as ApplyResult;
      if (!applied.outcome.accepted) this.fail(toError(applied.outcome, scope));
      else this.answer(applied.outcome, applied.duplicate, scope);
    } catch (fault) {
      this.fail(fault);
    }
  }

  dropped(reason: DropReason, leader: NodeName | null): void {
    this.fail(droppedError((this.scope as PositionScope).partition, reason, leader));
  }

  unknown(reason: string): void {
    this.fail(unknownError((this.scope as PositionScope).partition, reason));
  }

  private answer(outcome: Accepted, duplicate: boolean, scope: PositionScope): void {
    this.count(replyName(outcome, duplicate));
    this.incoming.reply(replyText(outcome, duplicate, scope));
    this.end(null);
  }

  reply(reply: CommandReply): void {
    this.count(reply.outcome);
    this.incoming.reply(JSON.stringify(reply));
    this.end(null);
  }

  /** Answers with an error, unless the command may still find its leader. */
  fail(fault: unknown): void {
    const error = asMetadError(fault);
    const { seeker } = this;
    if (this.partition !== null || !isLeaderless(error)) {
      this.refuse(error);
      return;
    }
    this.search ??= seeker.searches.begin(this.request.deadline);
    this.search.refused(
      error,
      () => seeker.attempt(this),
      (last) => this.refuse(last),
    );
  }

  private refuse(error: MetadError): void {
    this.count(error.code);
    this.tell(error);
    this.incoming.refuse(error, this.about());
    this.end(error);
  }

  /** Listeners must not throw. If one does, that is logged, and the caller is unaffected. */
  private tell(error: MetadError): void {
    const { namespace, command, body, incoming } = this;
    const { via, provedBy } = incoming;
    try {
      const said = body?.value ?? null;
      this.desk.rejected({ namespace, command, body: said, error, via, provedBy });
    } catch (fault) {
      incoming.complain(fault, this.about());
    }
  }

  /**
   * Another node has answered. That one tells of a refusal too, but not which way it came, nor
   * below feature level 2 who asked.
   */
  pass(answer: Uint8Array | MetadError): void {
    const refusal = answer instanceof MetadError ? answer : null;
    if (refusal !== null && this.incoming.provedBy !== null) this.tell(refusal);
    if (answer instanceof MetadError) this.incoming.refuse(answer);
    else this.incoming.pass(answer);
    this.end(refusal);
  }

  private end(error: MetadError | null): void {
    if (this.places > 0) this.desk.places.release(this.namespace, this.places);
    this.places = 0;
    this.trace?.end(error && `${error.code}: ${error.message}`);
    this.search?.end();
  }

  private about(): object {
    const { namespace, command, routed } = this;
    const commandId = routed?.request.commandId ?? null;
    return { namespace, command, commandId, partition: routed?.partition ?? null };
  }

  private count(outcome: string): void {
    if (this.routed === null) return;
    this.desk.metrics.commandAnswered(this.routed.command, outcome, this.startedAt);
  }
}
