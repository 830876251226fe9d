import { setTimeout as sleep } from 'node:timers/promises';
import {
  MetadError,
  settlesEarlierAttempts,
  unsettledOutcomeError,
  type CommandReply,
} from '@metad/contract';
import { isTransientError } from '@metad/terminal/errors.js';
import type { MetactlSession } from './metactl-session.js';

const pauseMs = 200;

/** Sends `record.set` with retries, which the client does not make for administrative requests. */
export async function sendSetRecord(
  session: MetactlSession,
  body: Readonly<Record<string, unknown>>,
  timeoutMs: number,
): Promise<CommandReply> {
  const deadline = performance.now() + timeoutMs;
  let isInDoubt = false;
  for (let attempts = 1; ; attempts += 1) {
    try {
      const reply = await session.admin('_any', 'record', 'set', body);
      return { ...(reply as unknown as CommandReply), ...(isInDoubt && { resent: true }) };
    } catch (error) {
      const isDefinite = error instanceof MetadError && error.definite;
      if (!isTransientError(error) || performance.now() > deadline) {
        const isUnsettled = isInDoubt && isDefinite && !settlesEarlierAttempts(error);
        throw isUnsettled ? unsettledOutcomeError(error, attempts) : error;
      }
      isInDoubt ||= !isDefinite && body['dryRun'] !== true;
      await sleep(pauseMs);
    }
  }
}
