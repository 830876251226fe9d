import { expect, it } from '@jest/globals';
import { GarbageCollector } from '../../src/limits/memory/garbage-collector.js';
import { sanitizeAuditEvent } from '@metad/diagnosis/audit/audit-event.js';

function liveMib(): number {
  new GarbageCollector().collectAll();
  return process.memoryUsage().heapUsed / 1_024 ** 2;
}

it('a queued audit event does not keep the long texts that it shortens', () => {
  const before = liveMib();
  const queued = Array.from({ length: 200 }, (_, at) => {
    const long = Buffer.alloc(250_000, String(at)).toString();
    return sanitizeAuditEvent({
      at,
      kind: 'command',
      via: 'nats',
      actor: long,
      provedBy: null,
      action: 'AssignResource',
      namespace: 'prod',
      commandId: null,
      outcome: 'INVALID_ARGUMENT',
      details: { reason: long },
    });
  });
  // The actors alone are 48 MiB before they are shortened, and so are the reasons.
  expect(liveMib() - before).toBeLessThan(20);
  expect(queued[0]?.actor).toBe('0'.repeat(256));
});
