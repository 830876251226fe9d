import { copyFile, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { AuditChainVerifier } from '@metad/diagnosis/audit/audit-chain-verifier.js';
import { AuditChain, createAuditGapEvent } from '@metad/diagnosis/audit/audit-chain.js';
import { AuditHeadFile } from '../../src/audit/audit-head-file.js';
import { createUnreleased, readGoldenJson } from './released-files.js';

// The golden file is the `audit/heads.json` of a node's data directory.
const PATH = join(import.meta.dirname, 'golden/audit-heads-level-4.json');
const heads = {
  version: 1,
  incarnation: 'abc',
  origin: '1790000000.123456 16384 16502',
  links: {
    command: { place: 12, hash: 'c0ffee01'.repeat(8) },
    administration: { place: 0, hash: '' },
  },
} as const;

it('reads the heads of the audit chains, as written at feature level 4', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'metad-golden-'));
  const stored = join(folder, 'heads.json');
  const file = new AuditHeadFile(folder, (error) => {
    throw error;
  });
  try {
    await createUnreleased(PATH, 4, () => file.write(heads).then(() => readFile(stored)));
    await copyFile(PATH, stored);
    expect(await file.read()).toEqual(heads);
  } finally {
    await rm(folder, { recursive: true });
  }
});

it('verifies audit rows that record a gap, as written at feature level 4', async () => {
  const rows = await readGoldenJson('audit-gap', 4, () => {
    const chain = new AuditChain('n1', []);
    const sender = { via: 'nats', actor: 'ann', provedBy: null, namespace: 'prod' };
    const event = { ...sender, kind: 'command', action: 'PlaceTenant', commandId: null };
    const [kept, , lost] = [1, 2, 3].map((at) =>
      chain.add({ ...event, at, outcome: 'FORBIDDEN', details: {} }),
    );
    const linkOf = ({ place, hash }) => ({ place, hash });
    const gap = { kept: linkOf(kept), lost: linkOf(lost) };
    return [chain.add(createAuditGapEvent('command', gap, 'database-changed', 4)), kept];
  });
  const verifier = new AuditChainVerifier('n1', 'command');
  for (const row of rows) verifier.take(row);
  expect(verifier.end()).toMatchObject({ place: 4, fault: null, gaps: [{ from: 2, to: 3 }] });
});
