import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { Disks } from '../identity-port.js';
import { FileIdentity } from './file-identity.js';

const [a, b, c] = ['a', 'b', 'c'].map((letter) => letter.repeat(24)) as [string, string, string];

const list = (disks: Disks, asOf = 0, incarnation: string | null = null, ...former: string[]) => ({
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

  it('keeps what it was told of members, over a restart', async () => {
    const made = await FileIdentity.make(directory, false);
    await made.remember(list({ n1: a, n2: b }));
    expect(FileIdentity.read(directory)).toMatchObject({
      own: made.own,
      members: list({ n1: a, n2: b }),
    });
  });

  it('never takes a forgotten disk back, whatever an older list says', async () => {
    const made = await FileIdentity.make(directory, false);
    await made.remember(list({ n1: a }), [b]);
    await made.remember(list({ n1: a, n2: b }));
    await made.remember(list({ n1: a }), [c]);
    expect(FileIdentity.read(directory)?.forgotten).toEqual(new Set([b, c]));
  });

  it('keeps the newest list of members while an older log is read again', async () => {
    const made = await FileIdentity.make(directory, false);
    await made.remember(list({ n1: a }));
    await made.remember(list({ n1: a, n2: b }, 9, 'i1'));
    await made.remember(list({ n1: a }, 8, 'i1'), [c]);
    expect(FileIdentity.read(directory)).toMatchObject({
      members: list({ n1: a, n2: b }, 9, 'i1'),
    });
    expect(made.forgotten).toEqual(new Set([c]));
  });

  it('takes up the list of a new history, however young', async () => {
    const made = await FileIdentity.make(directory, false);
    await made.remember(list({ n1: a, n2: b }, 9, 'i1'));
    await made.remember(list({ n1: a }, 4, 'i2', 'i1'));
    expect(FileIdentity.read(directory)?.members).toEqual(list({ n1: a }, 4, 'i2', 'i1'));
  });
});
