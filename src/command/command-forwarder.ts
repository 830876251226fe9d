import { Inject, Injectable } from '@nestjs/common';
import { isAboutCommand, readReply, NatsRequester, type RequestOutcome } from '@metad/client';
import { MetadError, type Subjects } from '@metad/contract';
import { PROVED_COMMAND_LEVEL } from '@metad/state-machine';
import type { Clock, PartitionId } from '@metad/foundation';
import { CLOCK, SUBJECTS } from '../common/tokens.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { droppedError, unknownError } from '../consensus/proposal-outcome.js';
import { isLeaderless } from './leader-search.js';

const retryAfterMs = 100;
/** Longer than the leader's own timeout, so that the leader's answer normally arrives first. */
export const forwardTimeoutMs = 12_000;

/** Hands a request to the partition's leader; to its successor too, if that one has gone. */
@Injectable()
export class CommandForwarder {
  constructor(
    private readonly requester: NatsRequester,
    @Inject(SUBJECTS) private readonly subjects: Subjects,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /**
   * `command` is the leader's `p.<partition>.cmd`, `query` its `p.<partition>.query`. Who was
   * proved to have sent a command is told by a subject to which only nodes may publish. Returns the
   * bytes of the leader's answer, or its refusal. Throws NO_LEADER when nobody listens there (the
   * request was surely not received), the error of a node that does not lead the partition, and
   * OUTCOME_UNKNOWN when there is no answer.
   */
  forward(
    partition: PartitionId,
    kind: 'command' | 'query',
    names: Readonly<Record<string, string>>,
    body: Uint8Array,
    provedBy: string | null = null,
  ): Promise<Uint8Array | MetadError> {
    const { leaderCommand, leaderQuery, provedCommand } = this.subjects;
    // Leaders of the release before do not listen there.
    const isTold =
      provedBy !== null && this.directory.cluster().featureLevel >= PROVED_COMMAND_LEVEL;
    const toLeader = isTold ? provedCommand(partition, provedBy) : leaderCommand(partition);
    const subject = kind === 'command' ? toLeader : leaderQuery(partition);
    return this.hand(partition, subject, withNames(body, names), kind === 'command');
  }

  /**
   * The same on any subject of the leader's. Where the leader has gone with the request, maybe in
   * its log, its successor is asked the same: a command that was done gets its first outcome.
   */
  async hand(
    partition: PartitionId,
    subject: string,
    body: Uint8Array,
    isCommand = true,
  ): Promise<Uint8Array | MetadError> {
    const { clock, requester } = this;
    const dueAt = clock.monotonic() + forwardTimeoutMs;
    const unknown = (): MetadError => unknownError(partition, 'the leader did not answer');
    for (let isInDoubt = false; ; isInDoubt = true) {
      const leftMs = dueAt - clock.monotonic();
      if (leftMs <= 0) throw unknown();
      const outcome = await requester.askLeader(subject, body, leftMs);
      const answer = readAnswer(outcome, partition);
      if (answer !== null && (!isInDoubt || settles(answer, isCommand))) {
        if (isLeaderless(answer)) throw answer;
        return answer;
      }
      if (outcome.kind === 'noResponders' && outcome.reason === 'closed') throw unknown();
      await new Promise<void>((resolve) => void clock.after(retryAfterMs, resolve));
    }
  }
}

/** Whether an answer still holds where an earlier attempt may have taken effect. */
function settles(answer: Uint8Array | MetadError, isCommand: boolean): boolean {
  if (!(answer instanceof MetadError)) return true;
  return isCommand ? isAboutCommand(answer) : !isLeaderless(answer);
}

/** Null: whoever received it will not answer. */
function readAnswer(
  outcome: RequestOutcome,
  partition: PartitionId,
): Uint8Array | MetadError | null {
  if (outcome.kind === 'noResponders') return droppedError(partition, 'noLeader', null);
  if (outcome.kind === 'timeout') return null;
  const { data, headers } = outcome.message;
  if ((headers?.get('Nats-Service-Error') ?? '') === '') return data;
  const refusal = readReply(data);
  return refusal instanceof MetadError ? refusal : data;
}

/** Adds names in front of the other fields without parsing the body again. */
function withNames(body: Uint8Array, names: Readonly<Record<string, string>>): Uint8Array {
  const head = JSON.stringify(names);
  const text = Buffer.from(body.buffer, body.byteOffset, body.length).toString('utf8');
  const rest = text.slice(text.indexOf('{') + 1).trimStart();
  return Buffer.from(`${head.slice(0, -1)}${rest.startsWith('}') ? '' : ','}${rest}`);
}
