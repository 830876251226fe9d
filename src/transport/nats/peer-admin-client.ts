import { Inject, Injectable } from '@nestjs/common';
import type { NatsSubjectBuilders } from '@metad/contract';
import { MetadError, type ErrorBody } from '@metad/contract';
import { parseJson } from '@metad/foundation';
import { NatsRequester } from '@metad/wire';
import { NATS_SUBJECTS_TOKEN } from '../../common/tokens.js';

/** Stands in an admin request for any node that is ready. */
export const ANY_NODE = '_any';

/**
 * Sends admin requests to other nodes. If the peer replies with an error, the call throws that
 * error. If the peer does not reply, the call throws NO_LEADER.
 */
@Injectable()
export class PeerAdminClient {
  constructor(
    private readonly requester: NatsRequester,
    @Inject(NATS_SUBJECTS_TOKEN) private readonly subjects: NatsSubjectBuilders,
  ) {}

  async ask<Reply>(
    node: string,
    noun: string,
    action: string,
    body: object,
    timeoutMs = 2_000,
  ): Promise<Reply> {
    const subject = this.subjects[node === ANY_NODE ? 'admin' : 'peer'](node, noun, action);
    const outcome = await this.requester.request(subject, JSON.stringify(body), timeoutMs);
    if (outcome.kind === 'noResponders' && outcome.reason === 'tooLarge') {
      const message = `the request to node ${node} exceeds the broker's max_payload`;
      throw new MetadError('TOO_LARGE', message, { limit: 'max_payload' });
    }
    if (outcome.kind !== 'reply') {
      throw new MetadError('NO_LEADER', `node ${node} does not answer`, {
        node,
        nobody: outcome.kind === 'noResponders',
      });
    }
    const reply = parseJson(Buffer.from(outcome.message.data).toString()) as Reply | ErrorBody;
    if (typeof reply === 'object' && reply !== null && 'error' in reply) {
      const { code, message, details } = reply.error;
      throw new MetadError(code, message, details);
    }
    return reply;
  }

  /**
   * Sends an admin request to a peer. Returns null if the peer does not reply or replies with an
   * error.
   */
  async askOrNull<Reply>(...question: Parameters<PeerAdminClient['ask']>): Promise<Reply | null> {
    try {
      return await this.ask<Reply>(...question);
    } catch (error) {
      if (error instanceof MetadError) return null;
      throw error;
    }
  }
}
