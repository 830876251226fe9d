import { describe, expect, it } from '@jest/globals';
import { memoryProbeId } from '@metad/contract';
import { formatIsoTime } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from './testing/state-machine-harness.js';
import { applyResultToError, applyResultToReply } from './testing/reply-of.js';

const db1 = { tenantId: 'acme', resourceId: 'db-1' };
const YEAR_MS = 365 * 86_400_000;
const wallOf = (log: StateMachineHarness): number => log.now + log.wallOffset;

/** Returns a UUIDv7 with the timestamp `at`. */
function idOf(at: number, nth = 0): string {
  const head = at.toString(16).padStart(12, '0');
  return `${head.slice(0, 8)}-${head.slice(8)}-7000-8000-${nth.toString(16).padStart(12, '0')}`;
}

function ownedLog(ttlMs = 60_000) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.wallOffset = 1_790_000_000_000;
  log.send('AssignResource', { ...db1, node: 'n1' });
  log.send('ClaimOwnership', { ...db1, owner: 'a', ttlMs });
  const claim = () => log.send('ClaimOwnership', { ...db1, owner: 'b' });
  return { log, claim };
}

describe('a lease', () => {
  it('lasts its full time under any load', () => {
    const { log, claim } = ownedLog(5_000);
    const start = log.now;
    for (let at = 0; at < 6_000; at += 1) {
      log.now = start + Math.floor(at / 6);
      log.send('PlaceTenant', { tenantId: 'other', cell: `c${at}` });
    }
    expect(applyResultToError(claim()).code).toBe('ALREADY_OWNED');
    log.now = start + 5_000;
    expect(applyResultToReply(claim()).outcome).toBe('applied');
  });

  it.each([
    ['ahead', YEAR_MS],
    ['back', -YEAR_MS],
  ])('neither ends nor lasts longer when the wall clock of its leader jumps %s', (_to, jump) => {
    const { log, claim } = ownedLog();
    log.wallOffset += jump;
    expect(applyResultToError(claim()).code).toBe('ALREADY_OWNED');
    log.now += 59_999;
    expect([applyResultToError(claim()).code, log.expire()]).toEqual(['ALREADY_OWNED', 0]);
    log.now += 1;
    expect(log.expire()).toBe(1);
  });

  it('reports its end as a wall-clock time, which a new leader updates', () => {
    const { log } = ownedLog();
    const shown = () =>
      log.machine.lookup('resource', 'prod', 'acme/db-1')?.ownership?.lease?.endsAt;
    expect(shown()).toBe(wallOf(log) + 60_000);
    log.elect();
    log.now += 10_000;
    log.expire();
    expect(shown()).toBe(wallOf(log) + 60_000);
  });
});

describe('log time', () => {
  it("follows the leader's clock, regardless of earlier entries", () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    for (const now of [1_000_000, 1_000_000, 5, 1_000_500]) {
      log.now = now;
      log.send('PlaceTenant', { tenantId: 'acme', cell: `c${now}` });
    }
    expect(log.applied.map(({ time }) => time)).toEqual([1_000_000, 1_000_000, 5, 1_000_500]);
  });

  it('from a leader that was a year ahead fails no deadline under the next leader', () => {
    const { log } = ownedLog();
    log.wallOffset += YEAR_MS;
    log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
    log.elect();
    log.wallOffset -= YEAR_MS;
    const deadline = formatIsoTime(wallOf(log) + 10_000);
    const reply = applyResultToReply(
      log.send('PlaceTenant', { tenantId: 'acme', cell: 'us' }, { deadline }),
    );
    expect(reply.outcome).toBe('applied');
  });
});

describe('a command', () => {
  const place = (log: StateMachineHarness, cell: string, commandId: string, namespace = 'prod') =>
    log.send('PlaceTenant', { tenantId: 'acme', cell }, { commandId, namespace });

  it('is not run twice after a leader whose clock was a year ahead', () => {
    const { log } = ownedLog();
    const commandId = log.freshId();
    place(log, 'eu', commandId);
    log.elect();
    log.wallOffset += YEAR_MS;
    place(log, 'us', log.freshId());
    log.elect();
    log.wallOffset -= YEAR_MS;
    expect(applyResultToReply(place(log, 'eu', commandId)).outcome).toBe('duplicate');
  });

  /** Sends a command every 10 s. The deduplication table keeps the newest 11. */
  function forgetful() {
    const { log } = ownedLog();
    log.settings({ commandsRememberedMax: 10 });
    const ids = Array.from({ length: 30 }, () => {
      log.now += 10_000;
      const commandId = idOf(wallOf(log));
      place(log, commandId, commandId);
      return commandId;
    });
    return { log, ids };
  }

  it('is not run, and has an unknown outcome, if its id may have been evicted', () => {
    const { log, ids } = forgetful();
    const before = log.machine.digest();
    const error = applyResultToError(place(log, 'x', ids[3] as string));
    expect(error.code).toBe('OUTCOME_UNKNOWN');
    expect(error.details).toMatchObject({ rule: 'command-id-forgotten' });
    expect(error.details).not.toHaveProperty('record');
    expect(log.machine.digest()).toBe(before);
  });

  it('with a derived id can ask in a dry run whether it may have been evicted', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.level = 2;
    log.settings({ commandsRememberedMax: 10 });
    const isForgotten = (since: number, namespace = 'prod') => {
      const request = { commandId: memoryProbeId(since), data: { tenantId: 'a', cell: 'b' } };
      const { outcome } = log.machine.dryRun(namespace, 'PlaceTenant', request, log.stamp());
      return !outcome.accepted && outcome.rejection.rule === 'command-id-forgotten';
    };
    const start = log.now;
    place(log, 'eu', crypto.randomUUID(), 'quiet');
    place(log, 'eu', crypto.randomUUID());
    expect(isForgotten(start - 1)).toBe(false);
    for (let count = 0; count < 30; count += 1) {
      log.now += 1_000;
      place(log, 'eu', crypto.randomUUID());
    }
    expect(isForgotten(start)).toBe(true);
    expect(isForgotten(log.now - 5_000)).toBe(false);
    expect(isForgotten(start, 'quiet')).toBe(false);
  });

  it('is judged to be old only by comparing ids, never by a server clock', () => {
    const { log, ids } = forgetful();
    for (const offset of [YEAR_MS, -YEAR_MS]) {
      const fresh = idOf(wallOf(log), offset > 0 ? 1 : 2);
      log.elect();
      log.wallOffset += offset;
      expect(applyResultToReply(place(log, fresh, fresh)).outcome).toBe('applied');
      expect(applyResultToError(place(log, 'x', ids[3] as string)).code).toBe('OUTCOME_UNKNOWN');
      log.wallOffset -= offset;
    }
  });

  it('is run after the ids of a client whose clock is a year ahead were evicted', async () => {
    const { log } = forgetful();
    const ahead = idOf(wallOf(log) + YEAR_MS);
    place(log, 'ahead', ahead);
    for (let nth = 0; nth < 20; nth += 1) {
      log.now += 10_000;
      const fresh = idOf(wallOf(log));
      expect(applyResultToReply(place(log, fresh, fresh)).outcome).toBe('applied');
    }
    expect(applyResultToError(place(log, 'ahead', ahead)).code).toBe('OUTCOME_UNKNOWN');
    const copy = await log.restored();
    const request = { commandId: ahead, data: { tenantId: 'acme', cell: 'ahead' } };
    const again = copy.dryRun('prod', 'PlaceTenant', request, log.stamp());
    expect(applyResultToError(again).code).toBe('OUTCOME_UNKNOWN');
  });

  it('is not affected by evictions in another namespace', () => {
    const { log, ids } = forgetful();
    const old = ids[3] as string;
    expect(applyResultToReply(place(log, 'x', old, 'staging')).outcome).toBe('applied');
  });
});
