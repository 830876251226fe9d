import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { DiskIdsByNode } from '../identity-port.js';
import { FileDiskIdentity } from './file-disk-identity.js';

const [a, b, c] = ['a', 'b', 'c'].map((letter) => letter.repeat(24)) as [string, string, string];

const list = (
  disks: DiskIdsByNode,
  asOf = 0,
  incarnation: string | null = null,
  ...former: string[]
) => ({
  disks,
  asOf,
  incarnation,
  former,
});

describe('the identity of a data directory', () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'metad-identity-'));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  it('keeps the member list across a restart', async () => {
    const made = await FileDiskIdentity.create(directory, false);
    await made.remember(list({ n1: a, n2: b }));
    expect(FileDiskIdentity.read(directory)).toMatchObject({
      own: made.own,
      members: list({ n1: a, n2: b }),
    });
  });

  it('never readmits a removed disk, even if an older member list names it', async () => {
    const made = await FileDiskIdentity.create(directory, false);
    await made.remember(list({ n1: a }), [b]);
    await made.remember(list({ n1: a, n2: b }));
    await made.remember(list({ n1: a }), [c]);
    expect(FileDiskIdentity.read(directory)?.forgotten).toEqual(new Set([b, c]));
  });

  it('keeps the newest member list while older log entries are replayed', async () => {
    const made = await FileDiskIdentity.create(directory, false);
    await made.remember(list({ n1: a }));
    await made.remember(list({ n1: a, n2: b }, 9, 'i1'));
    await made.remember(list({ n1: a }, 8, 'i1'), [c]);
    expect(FileDiskIdentity.read(directory)).toMatchObject({
      members: list({ n1: a, n2: b }, 9, 'i1'),
    });
    expect(made.forgotten).toEqual(new Set([c]));
  });

  it('accepts the member list of a new incarnation, even at a lower index', async () => {
    const made = await FileDiskIdentity.create(directory, false);
    await made.remember(list({ n1: a, n2: b }, 9, 'i1'));
    await made.remember(list({ n1: a }, 4, 'i2', 'i1'));
    expect(FileDiskIdentity.read(directory)?.members).toEqual(list({ n1: a }, 4, 'i2', 'i1'));
  });
});
