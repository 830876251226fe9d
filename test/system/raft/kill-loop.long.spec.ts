import { spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { testSeed } from '../../fixtures/share.js';

// For a long run: KILLS=500 npx jest test/system/raft/kill-loop.long.spec.ts
const kills = Number(process.env['KILLS'] ?? 10);
/** Maximum number of acknowledgements to wait for before killing the writer. */
const promisesMax = 150;
const writer = 'test/system/raft/kill-loop-writer.mjs';

interface Life {
  /** Highest number that the writer recovered at startup, or −1 if it never started. */
  readonly holds: number;
  /** Highest number that the writer acknowledged, or 0 if none. */
  readonly acknowledged: number;
  readonly complaint: string;
}

/** Starts the writer and kills it after it has acknowledged at least `promises` numbers. */
async function live(directory: string, promises: number): Promise<Life> {
  const child = spawn(process.execPath, [writer, directory], { stdio: 'pipe' });
  let holds = -1;
  let acknowledged = 0;
  let complaint = '';
  child.stderr.on('data', (text: Buffer) => (complaint += text.toString()));
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()));
  for await (const line of createInterface({ input: child.stdout })) {
    const [word, number] = line.split(' ');
    if (word === 'holds') holds = Number(number);
    else acknowledged = Math.max(acknowledged, Number(number));
    if (acknowledged >= holds + promises) child.kill('SIGKILL');
  }
  await ended;
  return { holds, acknowledged, complaint };
}

describe('a replica on a real disk', () => {
  let directory: string;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'metad-kill-'));
  });
  afterEach(() => rm(directory, { recursive: true }));

  it(`keeps every acknowledged entry through ${kills} kills`, async () => {
    const random = seededRandom(testSeed);
    let promised = 0;
    for (let at = 0; at <= kills; at += 1) {
      const life = await live(directory, 1 + random.below(promisesMax));
      expect(life.complaint).toBe('');
      expect(life.holds).toBeGreaterThanOrEqual(promised);
      expect(life.acknowledged).toBeGreaterThan(life.holds);
      promised = life.acknowledged;
    }
  });
});
